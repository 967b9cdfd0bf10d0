import { NoNodeError, NotEmptyError } from "@vivarium/client";
import { batchSize } from "@vivarium/client/internal";
import { PROC_PATH } from "@vivarium/core/protocol";
import { preserveRoot, type RootOptions } from "@vivarium/tree-sync";
import type { Shell } from "./command.ts";
import { walk } from "./walk.ts";

/** The limits of one transaction: zkCli's number of deletes, and a size well below the default jute.maxbuffer. */
const MAX_BATCH_PATHS = 1000;
const MAX_BATCH_BYTES = 256 * 1024;

/**
 * Deletes subtrees, except for the root node and the reserved /zookeeper. Like zkCli, it lists all nodes first and then
 * deletes them in transactions. So an unreadable node stops it before any change, and a small subtree with a protected
 * node stays whole.
 *
 * @throws NoNodeError before any change, if one of `paths` does not exist
 * @throws TreeSyncError see {@link preserveRoot}
 */
export async function deleteSubtrees(shell: Shell, paths: readonly string[], options: RootOptions): Promise<void> {
  for (const path of paths) preserveRoot(path, options);
  const { zk, signal, progress } = shell;
  const roots = (await Promise.all(paths.map((path) => (path === "/" ? topLevelPaths(shell) : [path])))).flat();
  const found = new Set<string>();
  for (const root of roots.sort()) {
    try {
      for await (const { path } of walk(zk, root, shell)) found.add(path);
    } catch (error) {
      if (!(error instanceof NoNodeError) || paths.includes(root)) throw error;
    }
  }
  const remaining = [...found];
  try {
    // The first batch has the full size even under a rate limit, so that a small subtree is deleted atomically.
    for (let size = MAX_BATCH_PATHS; remaining.length > 0; size = batchSize(zk, MAX_BATCH_PATHS)) {
      progress.count(remaining.length, "nodes left");
      const transaction = zk.multi();
      for (const path of popBatch(remaining, size, zk.chrootPath)) transaction.delete(path);
      await transaction.commit({ signal });
    }
  } catch (error) {
    if (!(error instanceof NoNodeError || error instanceof NotEmptyError)) throw error;
    // Another client has changed the subtree since it was listed.
    for (const root of roots) await zk.deleteSubtree(root, { signal });
  }
}

async function topLevelPaths({ zk, signal }: Shell): Promise<string[]> {
  const { children } = await zk.listChildren("/", { signal }).all();
  return children.map((name) => `/${name}`).filter((path) => zk.chrootPath !== "/" || path !== PROC_PATH);
}

/** Removes the paths for one transaction from the end of `paths`. */
function popBatch(paths: string[], maxPaths: number, chroot: string): string[] {
  const batch: string[] = [];
  let sizeBytes = 0;
  for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
    batch.push(path);
    sizeBytes += Buffer.byteLength(chroot + path);
    if (batch.length === maxPaths || sizeBytes >= MAX_BATCH_BYTES) break;
  }
  return batch;
}
