/** Operations on subtrees. */
import { applyChanges, type Change, collectTree, copyTree, type LiveTree, moveTree } from "@vivarium/tree-sync";
import { gatewayStore } from "../gateway/gateway-store.ts";
import { type AclEntry, childOf, listPages, readAcl, readNode, type Stat, writeAcl } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";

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

export const readSubtree = (path: string): Promise<LiveTree> => collectTree(gatewayStore, path);

/** Copies or moves a subtree, and returns the number of its znodes. */
export function copySubtree({ from, to, moves }: { from: string; to: string; moves: boolean }): Promise<number> {
  return moves ? moveTree(gatewayStore, { from, to }) : copyTree(gatewayStore, { from, to });
}

/** Applies the changes of an import. */
export const writeAll = (changes: readonly Change[]): Promise<void> =>
  applyChanges(gatewayStore, changes, { advice: "Import the file again to apply the remaining changes." });

/** The server replaces password hashes with "x" for clients without the admin permission. */
const isMasked = ({ scheme, id }: AclEntry): boolean => scheme === "digest" && id.endsWith(":x");

/** Adds the number of changes that were applied before an error, if any were. */
const withProgress = (error: Error, writtenCount: number, total: number): Error =>
  writtenCount === 0 ? error : new Error(`Stopped after ${writtenCount} of ${total} changes: ${error.message}`);

export interface AclEdit {
  readonly path: string;
  readonly acl: readonly AclEntry[];
  /** The znode's czxid and the ETag of its ACL when the edit began. */
  readonly czxid: Stat["czxid"];
  readonly etag: string;
  readonly isRecursive: boolean;
  /** Called before each write. */
  readonly isCancelled: () => boolean;
}

/**
 * Sets the ACL of a znode, and optionally of its descendants. Children come first, because the new ACL may forbid access
 * through the parent. This is not atomic, since a multi cannot set ACLs.
 * @returns the number of descendants that were changed
 */
export async function saveAcl({ path, acl, czxid, etag, isRecursive, isCancelled }: AclEdit): Promise<number> {
  if (acl.some(isMasked))
    throw new Error("Nothing was saved: a password hash is masked. Sign in as an administrator of this node.");
  const paths = [path];
  if (isRecursive) {
    for await (const page of listPages(path, { recursive: true, include: "names" })) {
      const unreadable = page.find(({ isUnreadable }) => isUnreadable);
      if (unreadable !== undefined)
        throw new Error(
          `Nothing was saved: you need the read permission on ${childOf(path, unreadable.name)} to list its children.`,
        );
      paths.push(...page.map(({ name }) => childOf(path, name)));
    }
  }
  // This znode is written last, so the version check of that write comes too late for its descendants.
  const [node, current] = await Promise.all([readNode(path), readAcl(path)]);
  if (node.stat.czxid !== czxid) throw new Error("Nothing was saved: the node was deleted and recreated. Reload it.");
  if (current.etag !== etag) throw new Error("Nothing was saved: the permissions changed while you were editing them.");
  let writtenCount = 0;
  for (const target of paths.toReversed()) {
    try {
      if (isCancelled()) throw new Error(`Saving the permissions of ${path} was cancelled.`);
      await writeAcl(target, acl, target === path ? etag : undefined);
      writtenCount++;
    } catch (error) {
      // A descendant, such as a lock node, may have been deleted since the listing.
      if (target !== path && hasErrorCode(error, "NONODE")) continue;
      throw withProgress(error as Error, writtenCount, paths.length);
    }
  }
  return writtenCount - 1;
}
