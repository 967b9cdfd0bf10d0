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
  /**
   * Makes the walk list a node only after it was yielded and the result of this function has settled. That costs round
   * trips for each node that has children.
   */
  readonly listsAfter?: (path: string) => Promise<unknown> | undefined;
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

/** A request for the children of a node. */
interface Listing extends VisitedNode {
  readonly reply: Promise<readonly string[]>;
  /** The children to descend into. Undefined until the reply has arrived. */
  branches?: readonly string[];
  /** The number of branches whose listing was requested. */
  requested: number;
  /** The listings of branches that were requested and are not visited yet. */
  readonly ahead: Listing[];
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
  const { signal, progress } = options;
  let [opened, listed] = [0, 0];
  for (const { path, depth, reply } of listingsOf(zk, root, options)) {
    const names = await reply;
    if (depth === 0) yield { path, depth };
    if (options.depth !== undefined && depth >= options.depth) return;
    progress.count(++opened, "nodes read");
    for (const name of names) {
      yield { path: childPath(path, name), depth: depth + 1 };
      if (++listed % NAMES_PER_TURN !== 0) continue;
      if (names.length > NAMES_PER_TURN) progress.count(listed, "nodes found");
      await new Promise(setImmediate);
      signal.throwIfAborted();
    }
  }
}

/** Yields the listings of a subtree, depth first. The caller must await each reply before it takes the next listing. */
function* listingsOf(zk: ZooKeeper, root: string, options: WalkOptions): Generator<Listing, void, undefined> {
  const { signal, depth: maxDepth = Number.POSITIVE_INFINITY, options: extraOptions, listsAfter } = options;
  const readNames = async (path: string, depth: number): Promise<string[]> => {
    try {
      if (listsAfter !== undefined) await listsAfter(path);
      return (await zk.listChildren(path, { signal, ...extraOptions?.(path) }).all()).children.sort();
    } catch (error) {
      if (error instanceof NoNodeError && depth > 0) return [];
      throw error;
    }
  };
  const request = (path: string, depth: number): Listing => {
    const listing: Listing = { path, depth, reply: readNames(path, depth), requested: 0, ahead: [] };
    listing.reply.then(
      (names) => {
        listing.branches = depth + 1 < maxDepth ? names : [];
      },
      // The caller gets the error when it reaches this node.
      () => undefined,
    );
    return listing;
  };
  /** Makes sure that the next `count` known descendants are requested. Returns the unused part of `count`. */
  const readAhead = (count: number, parent: Listing): number => {
    let remaining = count;
    for (let at = 0; remaining > 0; at++) {
      let child = parent.ahead[at];
      if (child === undefined) {
        const name = parent.branches?.[parent.requested];
        if (name === undefined) break;
        child = request(childPath(parent.path, name), parent.depth + 1);
        parent.ahead.push(child);
        parent.requested++;
      }
      remaining = listsAfter === undefined ? readAhead(remaining - 1, child) : remaining - 1;
    }
    return remaining;
  };
  const ancestors = [request(root, 0)];
  yield* ancestors;
  for (let parent = ancestors.at(-1); parent !== undefined; parent = ancestors.at(-1)) {
    readAhead(1, parent);
    const next = parent.ahead.shift();
    if (next === undefined) {
      ancestors.pop();
      continue;
    }
    // The caller has to wait for this reply, so use the same round trip for the nodes that follow.
    if (next.branches === undefined) ancestors.reduceRight(readAhead, MAX_READS_IN_FLIGHT - 1);
    yield next;
    ancestors.push(next);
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
