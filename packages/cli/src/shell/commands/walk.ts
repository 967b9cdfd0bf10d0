/**
 * Going through a subtree of any size: each node's children together, sorted, then what is below each of them, as zkCli
 * lists them. Many nodes are asked ahead, so that the way to the server costs little; no more than that is kept beside the
 * names that are still to be visited.
 */

import { childPath, type Data, NoNodeError, type ReadOptions, type Stat, type ZooKeeper } from "@vivarium/client";
import type { ProgressLine } from "../../progress-line.ts";

/** What long work needs of the shell: when to end, and whom to tell how far it is. */
export interface Work {
  readonly signal: AbortSignal;
  readonly progress: ProgressLine;
}

export interface WalkOptions extends Work {
  /** How many levels below the top; default all. */
  readonly depth?: number | undefined;
  /** More options for the read of a node's children. */
  readonly options?: (path: string) => ReadOptions;
}

export interface Visited {
  readonly path: string;
  /** 0 for the top. */
  readonly depth: number;
}

/** Reads that are under way at once. */
const AHEAD = 256;

/** Names that are at hand wait for nothing: after so many, Ctrl-C and the pings of the session get their turn. */
const NAMES_AT_ONCE = 5000;

interface Family extends Visited {
  readonly names: readonly string[];
}

/** Nodes that go while it is on its way are left out. @throws NoNodeError when the top is missing */
export async function* walk(
  zk: ZooKeeper,
  top: string,
  options: WalkOptions,
): AsyncGenerator<Visited, void, undefined> {
  const { signal, progress, depth: deepest = Number.POSITIVE_INFINITY, options: more } = options;
  const open = async (path: string, depth: number): Promise<Family> => {
    try {
      return { path, depth, names: (await zk.getChildren(path, { signal, ...more?.(path) })).children.sort() };
    } catch (error) {
      if (error instanceof NoNodeError && depth > 0) return { path, depth, names: [] };
      throw error;
    }
  };
  const first = await open(top, 0);
  yield { path: top, depth: 0 };
  /** For each level down to where the walk is, the families that are still to come. */
  const levels: (Iterator<Family, unknown> | AsyncIterator<Family, unknown>)[] = deepest > 0 ? [[first].values()] : [];
  let [opened, listed] = [0, 0];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const next = await level.next();
    if (next.done === true) {
      levels.pop();
      continue;
    }
    progress.count(++opened, "nodes read");
    const { path, depth, names } = next.value;
    for (const name of names) {
      yield { path: childPath(path, name), depth: depth + 1 };
      if (++listed % NAMES_AT_ONCE !== 0) continue;
      if (names.length > NAMES_AT_ONCE) progress.count(listed, "nodes found");
      await new Promise(setImmediate);
      signal.throwIfAborted();
    }
    if (names.length > 0 && depth + 1 < deepest)
      levels.push(inOrder(names, (name) => open(childPath(path, name), depth + 1)));
  }
}

/** Whether the path is `top` or below it. */
export const isInside = (path: string, top: string): boolean =>
  path === top || path.startsWith(top === "/" ? "/" : `${top}/`);

export interface ReadNode extends Visited {
  readonly data: Exclude<Data, string>;
  readonly stat: Stat;
}

/** The nodes of a walk with their data, in its order. Those that are gone by then are left out. */
export async function* readNodes(
  zk: ZooKeeper,
  top: string,
  options: WalkOptions,
): AsyncGenerator<ReadNode, void, undefined> {
  const { signal } = options;
  const read = async ({ path, depth }: Visited): Promise<ReadNode | undefined> => {
    try {
      return { path, depth, ...(await zk.getData(path, { signal })) };
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  };
  for await (const node of inOrder(walk(zk, top, options), read)) if (node !== undefined) yield node;
}

/** What `read` makes of each item, in their order, with many under way at once. */
export async function* inOrder<T, R>(
  items: AsyncIterable<T> | Iterable<T>,
  read: (item: T) => Promise<R>,
): AsyncGenerator<R, void, undefined> {
  const underWay: Promise<{ answer: R } | { error: unknown }>[] = [];
  const next = async (): Promise<R> => {
    const outcome = (await underWay.shift()) as { answer: R } | { error: unknown };
    if ("error" in outcome) throw outcome.error;
    return outcome.answer;
  };
  for await (const item of items) {
    underWay.push(
      read(item).then(
        (answer) => ({ answer }),
        (error: unknown) => ({ error }),
      ),
    );
    if (underWay.length >= AHEAD) yield await next();
  }
  while (underWay.length > 0) yield await next();
}
