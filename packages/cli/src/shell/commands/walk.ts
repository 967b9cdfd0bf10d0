import { childPath, type Data, NoNodeError, type ReadOptions, type Stat, type ZooKeeper } from "@vivarium/client";
import type { ProgressLine } from "../../progress-line.ts";

/** Cancellation and progress reporting for a long-running operation. */
export interface TaskContext {
  readonly signal: AbortSignal;
  readonly progress: ProgressLine;
}

export interface WalkOptions extends TaskContext {
  /** The maximum number of levels below the root. The default is unlimited. */
  readonly depth?: number | undefined;
  /** Returns extra options for the listing of each node. */
  readonly options?: (path: string) => ReadOptions;
}

export interface VisitedNode {
  readonly path: string;
  /** 0 for the root. */
  readonly depth: number;
}

/** Maximum number of reads in flight. */
const MAX_READS_IN_FLIGHT = 256;

/**
 * The number of names after which the traversal yields to the event loop. Iterating over fetched names does no I/O, so
 * Ctrl-C and session pings would otherwise not be handled.
 */
const NAMES_PER_TURN = 5000;

interface ChildList extends VisitedNode {
  readonly names: readonly string[];
}

/**
 * Traverses a subtree in the order of zkCli's `ls -R`: all children of a node, sorted, and then the descendants of each
 * child. Reads are pipelined to hide network latency. Only the prefetched replies and the unvisited names are held in
 * memory. The traversal tolerates concurrent deletes.
 *
 * @throws NoNodeError if the root does not exist
 */
export async function* walk(
  zk: ZooKeeper,
  root: string,
  options: WalkOptions,
): AsyncGenerator<VisitedNode, void, undefined> {
  const { signal, progress, depth: maxDepth = Number.POSITIVE_INFINITY, options: extraOptions } = options;
  const listChildren = async (path: string, depth: number): Promise<ChildList> => {
    try {
      return {
        path,
        depth,
        names: (await zk.listChildren(path, { signal, ...extraOptions?.(path) }).all()).children.sort(),
      };
    } catch (error) {
      if (error instanceof NoNodeError && depth > 0) return { path, depth, names: [] };
      throw error;
    }
  };
  const first = await listChildren(root, 0);
  yield { path: root, depth: 0 };
  /** A stack with one iterator per level, over the child lists that are not visited yet. */
  const levels: (Iterator<ChildList, unknown> | AsyncIterator<ChildList, unknown>)[] =
    maxDepth > 0 ? [[first].values()] : [];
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
      if (++listed % NAMES_PER_TURN !== 0) continue;
      if (names.length > NAMES_PER_TURN) progress.count(listed, "nodes found");
      await new Promise(setImmediate);
      signal.throwIfAborted();
    }
    if (names.length > 0 && depth + 1 < maxDepth)
      levels.push(mapPipelined(names, (name) => listChildren(childPath(path, name), depth + 1)));
  }
}

export interface ReadNode extends VisitedNode {
  readonly data: Exclude<Data, string>;
  readonly stat: Stat;
}

/** Like `walk`, but also reads each node's data. Nodes that were deleted in the meantime are skipped. */
export async function* readNodes(
  zk: ZooKeeper,
  root: string,
  options: WalkOptions,
): AsyncGenerator<ReadNode, void, undefined> {
  const { signal } = options;
  const read = async ({ path, depth }: VisitedNode): Promise<ReadNode | undefined> => {
    try {
      return { path, depth, ...(await zk.getData(path, { signal })) };
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  };
  for await (const node of mapPipelined(walk(zk, root, options), read)) if (node !== undefined) yield node;
}

/** Like `mapPipelined`, but skips the nodes that were deleted after they had been listed. */
export async function* mapExisting<T, R>(
  nodes: AsyncIterable<T>,
  request: (node: T) => Promise<R>,
): AsyncGenerator<R, void, undefined> {
  const attempt = async (node: T): Promise<R[]> => {
    try {
      return [await request(node)];
    } catch (error) {
      if (error instanceof NoNodeError) return [];
      throw error;
    }
  };
  for await (const results of mapPipelined(nodes, attempt)) yield* results;
}

/** Maps items through `read` with many calls in flight, and yields the results in input order. */
export async function* mapPipelined<T, R>(
  items: AsyncIterable<T> | Iterable<T>,
  read: (item: T) => Promise<R>,
): AsyncGenerator<R, void, undefined> {
  const inFlight: Promise<{ result: R } | { error: unknown }>[] = [];
  const next = async (): Promise<R> => {
    const outcome = (await inFlight.shift()) as { result: R } | { error: unknown };
    if ("error" in outcome) throw outcome.error;
    return outcome.result;
  };
  for await (const item of items) {
    inFlight.push(
      read(item).then(
        (result) => ({ result }),
        (error: unknown) => ({ error }),
      ),
    );
    if (inFlight.length >= MAX_READS_IN_FLIGHT) yield await next();
  }
  while (inFlight.length > 0) yield await next();
}
