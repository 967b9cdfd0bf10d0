import { TreeSyncError } from "./tree-store.ts";

export interface RootOptions {
  /** Whether the operator passed --no-preserve-root. */
  readonly noPreserveRoot?: boolean | undefined;
}

/**
 * Refuses a recursive delete or a prune of the root, which an empty variable in `/$APP` would cause. A confirmation is not
 * enough, because scripts always pass --yes.
 *
 * @param target a valid absolute path as the operator sees it, so "/" can also be the root of a chroot or of a tree file
 * @throws TreeSyncError
 */
export function preserveRoot(target: string, { noPreserveRoot = false }: RootOptions): void {
  if (target !== "/" || noPreserveRoot) return;
  throw new TreeSyncError(
    "Nothing was changed: the target is /, so this command can delete every node. Check the path for an empty variable. If you mean the root, add --no-preserve-root.",
  );
}
