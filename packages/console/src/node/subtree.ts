/** Operations on subtrees. */
import { batches } from "@vivarium/core/base";
import { isSpecialPath } from "@vivarium/core/protocol";
import { applyChanges, type Change, collectTree, copyTree, type LiveTree, moveTree } from "@vivarium/tree-sync";
import { formatCount } from "../components/format.ts";
import { showCount, type Task } from "../components/task.ts";
import { GatewayStore } from "../gateway/gateway-store.ts";
import { type AclEntry, childOf, deleteNode, listPages, multi } from "../gateway/nodes.ts";
import { batchSize, paced } from "../gateway/paced.ts";
import { hasErrorCode, wasAborted, wasRefused } from "../gateway/request.ts";

/** The number of znodes in a subtree, and the first few names. */
export interface SubtreeSummary {
  readonly count: number;
  readonly first: readonly string[];
  /** False if a part of the subtree could not be listed. */
  readonly isComplete: boolean;
}

export const MAX_PREVIEW_NAMES = 8;

/** Counts a znode and its descendants. */
export async function summarizeSubtree(path: string, signal: AbortSignal): Promise<SubtreeSummary> {
  const first: string[] = [];
  let count = 1;
  let isComplete = true;
  for await (const page of listPages(path, { recursive: true, include: "names", limit: 10_000, signal })) {
    count += page.length;
    if (page.some(({ isUnreadable }) => isUnreadable)) isComplete = false;
    first.push(...page.slice(0, MAX_PREVIEW_NAMES - first.length).map(({ name }) => name));
  }
  return { count, first, isComplete };
}

export const readSubtree = (path: string, task: Task): Promise<LiveTree> => collectTree(new GatewayStore(task), path);

/** Throws an error of the copier. Its advice on how to finish does not apply to a task that stopped before any write. */
function rethrow(error: unknown, store: GatewayStore, { signal }: Task): never {
  throw signal.aborted && !store.hasWritten ? signal.reason : error;
}

export interface Copy {
  readonly from: string;
  readonly to: string;
  readonly moves: boolean;
  /** The ACL for the missing parents of `to`. */
  readonly parentAcl: readonly AclEntry[];
}

/** Copies or moves a subtree, and returns the number of its znodes. */
export function copySubtree({ from, to, moves, parentAcl }: Copy, task: Task): Promise<number> {
  const store = new GatewayStore(task, parentAcl);
  return (moves ? moveTree : copyTree)(store, { from, to }).catch((error) => rethrow(error, store, task));
}

/**
 * Copies or moves several subtrees in order, and returns the number of their znodes. Each is a separate operation.
 * @param finished the number of znodes by destination, which this function extends, so that a second call continues
 */
export async function copySubtrees(
  copies: readonly Copy[],
  finished: Map<string, number>,
  task: Task,
): Promise<number> {
  let count = 0;
  for (const [index, copy] of copies.entries()) {
    try {
      const copied = finished.get(copy.to) ?? (await copySubtree(copy, task));
      finished.set(copy.to, copied);
      count += copied;
    } catch (error) {
      if (index === 0) throw error;
      const [done, left] = [copies.slice(0, index), copies.slice(index)].map((some) =>
        some.map(({ from }) => from).join(" and "),
      );
      const verb = copy.moves ? "Moved" : "Copied";
      throw new Error(`${(error as Error).message}\n${verb} ${done}, but not ${left}. Try again to finish.`);
    }
  }
  return count;
}

/**
 * Applies the changes of an import or a restore.
 * @param advice says how to continue after a failure
 */
export function writeAll(
  changes: readonly Change[],
  task: Task,
  advice = "Import the file again to apply the remaining changes.",
): Promise<void> {
  const store = new GatewayStore(task);
  return applyChanges(store, changes, { advice }).catch((error) => rethrow(error, store, task));
}

/** Divides deletes into multis. These are small, because each blocks the server while it is applied. */
export const deleteBatches = (paths: readonly string[], task: Task): Iterable<string[]> =>
  batches(paths, { maxItems: () => batchSize(task, 500), maxBytes: 256 * 1024, bytesOf: (path) => path.length });

/** Lists the znodes of subtrees, children first. */
async function listForDeletion(roots: readonly string[], task: Task): Promise<string[]> {
  const paths: string[] = [];
  for (const root of roots) {
    paths.push(root);
    // The gateway decides what happens to the server's own znodes.
    if (isSpecialPath(root)) continue;
    try {
      const pages = listPages(root, { recursive: true, include: "names", limit: 10_000, signal: task.signal });
      for await (const page of pages) {
        for (const { name } of page) paths.push(childOf(root, name));
        task.showProgress(`Reading ${root}: ${formatCount(paths.length, "node")} so far`);
      }
    } catch (error) {
      // Deleting a znode without children does not require the read permission.
      if (!hasErrorCode(error, "NONODE", "NOAUTH")) throw error;
    }
  }
  return paths.reverse();
}

/**
 * Deletes subtrees, and returns the number of their znodes. It sends batches, because the gateway's recursive delete
 * reports no progress.
 */
export async function deleteSubtrees(roots: readonly string[], task: Task): Promise<number> {
  const paths = await listForDeletion(roots, task);
  let done = 0;
  const deleteBatch = async (batch: readonly string[]): Promise<void> => {
    task.signal.throwIfAborted();
    showCount(task, "Deleting", { done, total: paths.length });
    try {
      if (batch.length > 1) await paced(() => multi(batch.map((path) => ({ op: "delete", path }))), task);
      else for (const path of batch) await paced(() => deleteNode(path, true), task);
      done += batch.length;
    } catch (error) {
      if (batch.length === 1 || !wasRefused(error)) throw error;
      // Other clients may have created or deleted znodes since the listing. A recursive delete of one znode allows both.
      const half = Math.ceil(batch.length / 2);
      await deleteBatch(batch.slice(0, half));
      await deleteBatch(batch.slice(half));
    }
  };
  try {
    for (const batch of deleteBatches(paths, task)) await deleteBatch(batch);
  } catch (error) {
    if (done === 0) throw error;
    const count = `${wasAborted(error) ? "" : "At least "}${done.toLocaleString("en")} of ${formatCount(paths.length, "node")}`;
    throw new Error(`${(error as Error).message}\n${count} were deleted. Delete again to remove the rest.`);
  }
  return done;
}
