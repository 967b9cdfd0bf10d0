import { formatCount } from "../components/format.ts";
import { showCount, type Task } from "../components/task.ts";
import { type AclEntry, childOf, listPages, readAcl, writeAcl } from "../gateway/nodes.ts";
import { paced } from "../gateway/paced.ts";
import { hasErrorCode } from "../gateway/request.ts";

/** The server replaces password hashes with "x" for clients without the admin permission. */
export const isMasked = ({ scheme, id }: AclEntry): boolean => scheme === "digest" && id.endsWith(":x");

/** Whether two ETags name the same version of an ACL, which users see with or without its password hashes. */
export const isSameVersion = (a: string, b: string): boolean => a.replace(".masked", "") === b.replace(".masked", "");

const CHANGED =
  "Nothing was saved: the permissions changed while you were editing them. Review them, then keep or cancel your changes.";

/** Adds the number of changes that were applied before an error, if any were. */
const withProgress = (error: Error, writtenCount: number, total: number): Error =>
  writtenCount === 0
    ? error
    : new Error(
        `Stopped after ${writtenCount} of ${total} changes: ${error.message}\nDescendants are changed first, so some of them have the new permissions. Save again to change the rest.`,
      );

export interface AclEdit {
  readonly path: string;
  readonly acl: readonly AclEntry[];
  /** The ETag of the ACL that the user saw. */
  readonly etag: string;
  readonly isRecursive: boolean;
  /** Called before each write. */
  readonly isCancelled: () => boolean;
}

/**
 * Sets the ACL of a znode, and optionally of its descendants. Children come first, because the new ACL may forbid access
 * through the parent. This is not atomic, since a multi cannot set ACLs.
 * @returns the number of descendants that were changed, and the new ETag
 */
export async function saveAcl(edit: AclEdit, task?: Task): Promise<{ descendants: number; etag: string }> {
  const { path, acl, etag, isRecursive, isCancelled } = edit;
  const paths = [path];
  if (isRecursive) {
    for await (const page of listPages(path, {
      recursive: true,
      include: "names",
      ...(task && { signal: task.signal }),
    })) {
      const unreadable = page.find(({ isUnreadable }) => isUnreadable);
      if (unreadable !== undefined)
        throw new Error(
          `Nothing was saved: you need the read permission on ${childOf(path, unreadable.name)} to list its children.`,
        );
      paths.push(...page.map(({ name }) => childOf(path, name)));
      task?.showProgress(`Reading ${path}: ${formatCount(paths.length, "node")} so far`);
    }
  }
  // This znode is written last, so the version check of that write comes too late for its descendants.
  if (!isSameVersion((await paced(() => readAcl(path), task)).etag, etag)) throw new Error(CHANGED);
  let savedEtag = etag;
  let writtenCount = 0;
  for (const target of paths.toReversed()) {
    try {
      task?.signal.throwIfAborted();
      if (task !== undefined) showCount(task, "Saving", { done: writtenCount, total: paths.length });
      if (isCancelled()) throw new Error(`Saving the permissions of ${path} was cancelled.`);
      savedEtag = await paced(() => writeAcl(target, acl, target === path ? etag : undefined), task);
      writtenCount++;
    } catch (error) {
      // A descendant, such as a lock node, may have been deleted since the listing.
      if (target !== path && hasErrorCode(error, "NONODE")) continue;
      if (writtenCount === 0 && hasErrorCode(error, "BADVERSION")) throw new Error(CHANGED);
      throw withProgress(error as Error, writtenCount, paths.length);
    }
  }
  return { descendants: writtenCount - 1, etag: savedEtag };
}
