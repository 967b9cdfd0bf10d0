import { batches } from "@vivarium/core/base";
import type { ACL, CreateMode, Stat } from "@vivarium/core/protocol";
import { parentOf } from "@vivarium/core/protocol";
import type { CallOptions, ConsistencyOptions } from "./call-options.ts";
import { childPath } from "./child-path.ts";
import {
  BadArgumentsError,
  ConnectionLossError,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  RequestError,
  SessionExpiredError,
  ThrottledOpError,
  UnimplementedError,
} from "./errors.ts";
import type { ChildListing } from "./extensions/list-children.ts";
import type { CreateResult } from "./operations.ts";
import type { Data } from "./request.ts";

/** The client operations needed by the helpers that create parents and list or delete subtrees. */
export interface TreeClient {
  create(path: string, data: Data, options: CallOptions & { mode?: CreateMode; acl?: ACL[] }): Promise<CreateResult>;
  setData(path: string, data: Data, options: CallOptions & { idempotent?: boolean }): Promise<Stat>;
  delete(path: string, options: CallOptions): Promise<void>;
  listChildren(path: string, options: CallOptions): ChildListing;
  exists(path: string, options: CallOptions): Promise<Stat | null>;
  nowMs(): number;
}

/**
 * Returns a function that gives the options for each request of a multi-step operation: the caller's signal and the
 * remaining part of the caller's timeout.
 */
export function limitsOf(zk: TreeClient, { signal, timeoutMs }: CallOptions): () => CallOptions {
  const signalOption = signal === undefined ? {} : { signal };
  if (timeoutMs === undefined) return () => signalOption;
  const untilMs = zk.nowMs() + timeoutMs;
  // Use at least 1 ms, so that an expired deadline is reported as a timeout and not as an invalid argument.
  return () => ({ ...signalOption, timeoutMs: Math.max(1, untilMs - zk.nowMs()) });
}

/** Options for `ensurePath`. */
export interface EnsurePathOptions extends CallOptions {
  /** The mode of the created nodes. Default: `CreateMode.PERSISTENT`. The server deletes empty containers. */
  mode?: typeof CreateMode.PERSISTENT | typeof CreateMode.CONTAINER;
  /** The ACL of the created nodes. Default: the client's `defaultACL`. */
  acl?: ACL[];
}

/** Creates `path`, which is not the root, and any missing ancestors. Existing nodes are unchanged. */
export function ensurePath(zk: TreeClient, path: string, options: EnsurePathOptions = {}): Promise<void> {
  const limits = limitsOf(zk, options);
  const ensure = async (nodePath: string): Promise<void> => {
    try {
      await zk.create(nodePath, null, { ...options, ...limits() });
    } catch (error) {
      if (error instanceof NodeExistsError) return;
      // The server checks the parent's ACL before it checks whether the node exists.
      if (error instanceof NoAuthError && (await nodeExists(zk, nodePath, limits()))) return;
      const parent = nodePath.slice(0, nodePath.lastIndexOf("/"));
      // If the parent is the root, the chroot is missing. It may be misspelled, so only `ensureChroot` creates it.
      if (!(error instanceof NoNodeError) || parent === "") throw error;
      await ensure(parent);
      await ensure(nodePath);
    }
  };
  return ensure(path);
}

/** Creates a chroot and its missing ancestors. `root` is a client without a chroot. */
export async function ensureChroot(root: TreeClient, chroot: string, options: EnsurePathOptions = {}): Promise<void> {
  const limits = limitsOf(root, options);
  if (await nodeExists(root, chroot, limits())) return;
  await ensurePath(root, chroot, { ...options, ...limits() });
}

async function nodeExists(zk: TreeClient, path: string, limits: CallOptions): Promise<boolean> {
  try {
    return (await zk.exists(path, limits)) !== null;
  } catch (error) {
    // Only an existing node has an ACL that can deny the read.
    if (error instanceof NoAuthError) return true;
    throw error;
  }
}

export interface CreateFallbackOptions extends CallOptions {
  makeParents?: boolean;
  orSet?: boolean;
  idempotent?: boolean;
}

/** Implements `makeParents` and `orSet`. It loops because other clients may create and delete the same nodes. */
export async function createWithFallbacks(
  zk: TreeClient,
  node: { path: string; data: Data },
  fallbacks: CreateFallbackOptions,
  create: (limits: CallOptions) => Promise<CreateResult>,
): Promise<CreateResult> {
  const { path, data } = node;
  const parent = path.slice(0, path.lastIndexOf("/"));
  const limits = limitsOf(zk, fallbacks);
  for (;;) {
    try {
      return await create(limits());
    } catch (error) {
      if (fallbacks.makeParents === true && parent !== "" && error instanceof NoNodeError) {
        await ensurePath(zk, parent, limits());
      } else if (fallbacks.orSet === true && error instanceof NodeExistsError) {
        const stat = await setIfExists(zk, path, data, { ...limits(), idempotent: fallbacks.idempotent === true });
        if (stat !== null) return { path, stat };
      } else throw error;
    }
  }
}

async function setIfExists(
  zk: TreeClient,
  path: string,
  data: Data,
  options: CallOptions & { idempotent: boolean },
): Promise<Stat | null> {
  try {
    return await zk.setData(path, data, options);
  } catch (error) {
    if (error instanceof NoNodeError) return null;
    throw error;
  }
}

/**
 * The maximum number of concurrent calls while listing or deleting a subtree. It is far below the default
 * `maxQueuedRequests`.
 */
const MAX_CONCURRENT_CALLS = 5000;

async function inBatches<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<PromiseSettledResult<R>[]> {
  const outcomes: PromiseSettledResult<R>[] = [];
  for (let start = 0; start < items.length; start += MAX_CONCURRENT_CALLS) {
    outcomes.push(...(await Promise.allSettled(items.slice(start, start + MAX_CONCURRENT_CALLS).map(call))));
  }
  return outcomes;
}

/** Throws the first error only when all calls have settled, because a throttled call would otherwise be sent later. */
async function resultsOf<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<R[]> {
  return (await inBatches(items, call)).map((outcome) => {
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  });
}

/** Returns `path` and all its descendants in breadth-first order. */
export async function listSubtree(zk: TreeClient, path: string, options: ConsistencyOptions = {}): Promise<string[]> {
  const remaining = limitsOf(zk, options);
  const limits = options.linearizable === true ? () => ({ ...remaining(), linearizable: true }) : remaining;
  const paths = [path];
  for (let level = [path]; level.length > 0;) {
    level = await childrenOfAll(zk, level, limits);
    for (const path of level) paths.push(path);
  }
  return paths;
}

async function childrenOfAll(zk: TreeClient, parents: readonly string[], limits: () => CallOptions): Promise<string[]> {
  return (await resultsOf(parents, (parent) => childrenOf(zk, parent, limits()))).flat();
}

async function childrenOf(zk: TreeClient, path: string, limits: CallOptions): Promise<string[]> {
  try {
    const { children } = await zk.listChildren(path, limits).all();
    return children.map((name) => childPath(path, name));
  } catch (error) {
    if (error instanceof NoNodeError) return [];
    throw error;
  }
}

/**
 * The client operations that `deleteSubtree` needs: those of `TreeClient`, plus atomic deletes of several nodes
 * and of several subtrees.
 */
export interface TreeDeleteClient extends TreeClient {
  deleteAtomically(paths: readonly string[], options: CallOptions): Promise<unknown>;
  deleteSubtreesAtomically(paths: readonly string[], options: CallOptions): Promise<unknown>;
  /** Lowers the size of a multi while the server throttles the deletes. */
  batchSize(maxOperations: number): number;
}

/**
 * The size limits for one multi of deletes. It is kept small because the server processes nothing else while applying
 * it.
 */
const DELETE_BATCH_LIMITS = { maxItems: 500, maxBytes: 64 * 1024, bytesOf: (path: string) => Buffer.byteLength(path) };

const deleteBatches = (zk: TreeDeleteClient, paths: readonly string[]): string[][] => [
  ...batches(paths, { ...DELETE_BATCH_LIMITS, maxItems: zk.batchSize(DELETE_BATCH_LIMITS.maxItems) }),
];

/**
 * The number of siblings from which `deleteSubtree` assumes that most are leaves, and tries to delete them in batches
 * before listing their children.
 */
const MIN_SIBLINGS_FOR_BATCH = 50;

/** The limits on the paths that `deleteSubtree` works on at a time. */
const STEP_LIMITS = { ...DELETE_BATCH_LIMITS, maxItems: MAX_CONCURRENT_CALLS, maxBytes: 1 << 20 };
/** `deleteSubtree` lists this many nodes at first, because any page can be large. The number is multiplied by it in each round. */
const FIRST_CONCURRENT_PAGES = 8;
/** The limit on the work that `deleteSubtree` remembers, apart from the largest task. */
const MAX_PENDING_BYTES = 4 << 20;
/** The approximate heap usage of a string, without its characters. */
const STRING_BYTES = 32;

/** Nodes that wait for the same step of `deleteSubtree`. */
interface DeleteTask {
  readonly step: "deleteSubtrees" | "list" | "deleteEmptied";
  readonly pathBatches: Iterator<string[]>;
  /** The memory that the task holds. */
  readonly bytes: number;
}

/** The names of a node's oldest children. */
interface FirstPage {
  readonly parent: string;
  readonly names: readonly string[];
  readonly hasMore: boolean;
}

const heapBytesOf = (texts: readonly string[]): number =>
  texts.reduce((sum, text) => sum + STRING_BYTES + text.length, 0);

function taskOf(step: DeleteTask["step"], paths: Iterable<string>, bytes: number): DeleteTask {
  return { step, pathBatches: batches(paths, STEP_LIMITS), bytes };
}

const taskOfPaths = (step: DeleteTask["step"], paths: readonly string[]): DeleteTask =>
  taskOf(step, paths, heapBytesOf(paths));

/**
 * Deletes a node and its descendants, including any added concurrently. A missing node is not an error.
 *
 * The walk is depth-first, and its memory does not depend on the shape of the subtree. If too much work is pending, it
 * forgets the tasks nearest to the root, and finds their nodes again by listing the ancestors on its way back up.
 */
export async function deleteSubtree(zk: TreeDeleteClient, root: string, options: CallOptions = {}): Promise<void> {
  const limits = limitsOf(zk, options);
  const tasks = [taskOfPaths("deleteSubtrees", [root])];
  let lastPath = root;
  for (let task = tasks.at(-1); task !== undefined; task = tasks.at(-1)) {
    const next = task.pathBatches.next();
    if (next.done === true) {
      tasks.pop();
      if (tasks.length > 0 || lastPath === root) continue;
      tasks.push(taskOfPaths("list", [parentOf(lastPath)]));
      continue;
    }
    const paths = next.value;
    lastPath = paths[0] as string;
    forgetOldestTasks(tasks);
    if (task.step === "list") tasks.push(...(await listForDelete(zk, paths, limits)));
    else {
      const remove = task.step === "deleteEmptied" ? deleteEach : deleteWithoutListing;
      tasks.push(taskOfPaths("list", await remove(zk, paths, limits)));
    }
  }
}

function forgetOldestTasks(tasks: DeleteTask[]): void {
  let [totalBytes, largestBytes] = [0, 0];
  const lastForgotten = tasks.findLastIndex(({ bytes }) => {
    totalBytes += bytes;
    largestBytes = Math.max(largestBytes, bytes);
    return totalBytes - largestBytes > MAX_PENDING_BYTES;
  });
  tasks.splice(0, lastForgotten + 1);
}

/** Deletes the subtrees that need no listing. Returns the paths of the others. */
async function deleteWithoutListing(
  zk: TreeDeleteClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const subtrees = paths.length < MIN_SIBLINGS_FOR_BATCH ? paths : await deleteLeaves(zk, paths, limits);
  const subtreeBatches = deleteBatches(zk, subtrees);
  return (await resultsOf(subtreeBatches, (batch) => deleteOnServer(zk, batch, limits))).flat();
}

/** Reads one page of each node's children, until the names fill a step. Returns the tasks that follow, last first. */
async function listForDelete(
  zk: TreeClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<DeleteTask[]> {
  const pages = new Map<string, FirstPage>();
  let bytes = 0;
  const list = async (parent: string): Promise<void> => {
    const page = await firstPageOf(zk, parent, limits());
    // A page that does not fit is dropped, and read again in a later step.
    if (bytes >= MAX_PENDING_BYTES) return;
    pages.set(parent, page);
    bytes += parent.length + heapBytesOf(page.names);
  };
  const remaining = [...paths];
  for (let count = 1; remaining.length > 0 && bytes < STEP_LIMITS.maxBytes;) {
    count *= FIRST_CONCURRENT_PAGES;
    await Promise.all(remaining.splice(0, count).map(list));
  }
  const unfinished = paths.filter((path) => pages.get(path)?.hasMore !== false);
  const emptied = paths.filter((path) => pages.get(path)?.hasMore === false);
  return [
    taskOfPaths("list", unfinished),
    taskOfPaths("deleteEmptied", emptied),
    taskOf("deleteSubtrees", childPathsOf(pages.values()), bytes),
  ];
}

/** Builds the paths only when they are needed, because each repeats the path of its parent. */
function* childPathsOf(pages: Iterable<FirstPage>): Generator<string> {
  for (const { parent, names } of pages) for (const name of names) yield childPath(parent, name);
}

/** A missing node has no children. */
async function firstPageOf(zk: TreeClient, parent: string, limits: CallOptions): Promise<FirstPage> {
  try {
    const { value } = await zk.listChildren(parent, limits).pages().next();
    return { parent, names: value?.children ?? [], hasMore: value?.next !== undefined };
  } catch (error) {
    if (error instanceof NoNodeError) return { parent, names: [], hasMore: false };
    throw error;
  }
}

/**
 * Asks the server to delete whole subtrees, with as many in each transaction as it accepts. Returns the paths of those
 * that the client must list and delete itself.
 */
async function deleteOnServer(
  zk: TreeDeleteClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const tooLarge: string[] = [];
  let count = paths.length;
  for (let start = 0; start < paths.length;) {
    try {
      await zk.deleteSubtreesAtomically(paths.slice(start, start + count), limits());
      start += count;
      count = Math.min(2 * count, paths.length);
    } catch (error) {
      // A recursive delete refuses some nodes that ordinary deletes accept: leaves whose own ACL lacks DELETE, and
      // nodes below /zookeeper.
      if (error instanceof UnimplementedError || error instanceof NoAuthError || error instanceof BadArgumentsError)
        return [...tooLarge, ...paths.slice(start)];
      if (!(error instanceof NotEmptyError)) throw error;
      // The subtrees before the failed one fit into one transaction.
      const { index = 0 } = error;
      if (index > 0) count = index;
      else tooLarge.push(paths[start++] as string);
    }
  }
  return tooLarge;
}

/**
 * Deletes the paths in batches. Returns the paths of batches that failed because a node was missing or had children.
 */
async function deleteLeaves(
  zk: TreeDeleteClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const pathBatches = deleteBatches(zk, paths);
  const areDeleted = await resultsOf(pathBatches, (batch) => deleteBatch(zk, batch, limits));
  return pathBatches.filter((_, index) => !areDeleted[index]).flat();
}

/** Deletes the paths, one by one where a batch fails. Returns the paths that still have children. */
async function deleteEach(
  zk: TreeDeleteClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const remaining = paths.length === 1 ? paths : await deleteLeaves(zk, paths, limits);
  const outcomes = await inBatches(remaining, (path) => zk.delete(path, limits()));
  return remaining.filter((_, index) => {
    const outcome = outcomes[index];
    if (outcome?.status !== "rejected" || outcome.reason instanceof NoNodeError) return false;
    if (outcome.reason instanceof NotEmptyError) return true;
    throw outcome.reason;
  });
}

/** Deletes all paths atomically. Returns false if the server rejects the multi. */
async function deleteBatch(
  zk: TreeDeleteClient,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<boolean> {
  try {
    await zk.deleteAtomically(paths, limits());
    return true;
  } catch (error) {
    // The batch may have failed because an earlier write was lost. No delete may then be applied without that write.
    const isLost = error instanceof ConnectionLossError || error instanceof SessionExpiredError;
    // Single deletes would be throttled too.
    if (error instanceof ThrottledOpError) throw error;
    if (error instanceof RequestError && !error.mayHaveHappened && !isLost) return false;
    throw error;
  }
}
