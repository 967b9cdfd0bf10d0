/**
 * Operations on subtrees. A multi is atomic but limited in size, so a large subtree takes several batches. Parents are
 * written before their children, so an interrupted operation can be restarted.
 */
import {
  type AclEntry,
  type Child,
  childOf,
  encodeData,
  listPages,
  multi,
  type Operation,
  readAcl,
  readNode,
  type Stat,
  writeAcl,
} from "../gateway/nodes.ts";

const MAX_OPERATIONS = 500;
const MAX_CHARACTERS = 300_000;

/** The number of znodes in a subtree, and the first few names. */
export interface SubtreeSummary {
  readonly count: number;
  readonly first: readonly string[];
}

export const MAX_PREVIEW_NAMES = 8;

/** Counts a znode and its descendants. */
export async function summarizeSubtree(path: string, signal: AbortSignal): Promise<SubtreeSummary> {
  const first: string[] = [];
  let count = 1;
  for await (const page of listPages(path, { recursive: true, include: "names", limit: 10_000, signal })) {
    count += page.length;
    first.push(...page.slice(0, MAX_PREVIEW_NAMES - first.length).map(({ name }) => name));
  }
  return { count, first };
}

/**
 * Reads a znode and its descendants, parents first. The znode itself has the name "". Unreadable znodes have no `stat`.
 */
export async function readSubtree(path: string): Promise<Child[]> {
  const [{ data, stat }, { acl }] = await Promise.all([readNode(path), readAcl(path)]);
  const nodes: Child[] = [{ name: "", stat, acl, ...encodeData(data) }];
  for await (const page of listPages(path, { recursive: true, include: "acl" })) nodes.push(...page);
  return nodes;
}

export const pathBelow = (top: string, name: string): string => (name === "" ? top : childOf(top, name));
export const isPersistent = ({ stat }: Child): boolean => stat?.ephemeralOwner === "0x0";

/**
 * Copies or moves a subtree with its ACLs. A copy skips ephemeral descendants. A move deletes each original only if its
 * version has not changed.
 * @returns the number of znodes copied
 */
export async function copySubtree({ from, to, moves }: { from: string; to: string; moves: boolean }): Promise<number> {
  const nodes = await readSubtree(from);
  for (const node of nodes) {
    const blocker = copyBlockerOf(node, moves || node.name === "");
    if (blocker !== undefined) throw new Error(`Nothing was changed: ${pathBelow(from, node.name)} ${blocker}.`);
  }
  const copies = nodes
    .filter(isPersistent)
    .map(({ name, stat: _, ...rest }): Operation => ({ op: "create", path: pathBelow(to, name), ...rest }));
  const deletes = nodes
    .toReversed()
    .map(({ name, stat }): Operation => ({ op: "delete", path: pathBelow(from, name), version: stat?.version ?? 0 }));
  await writeAll(moves ? [...copies, ...deletes] : copies);
  return copies.length;
}

/** The server replaces password hashes with "x" for clients without the admin permission. */
export const isMasked = ({ scheme, id }: AclEntry): boolean => scheme === "digest" && id.endsWith(":x");

function copyBlockerOf(node: Child, isNeeded: boolean): string | undefined {
  if (node.stat === undefined) return "is not readable with your permissions";
  if (node.acl?.some(isMasked)) return "has an ACL that only its administrators can read";
  return isNeeded && !isPersistent(node) ? "is ephemeral and belongs to its session" : undefined;
}

/** Adds the number of changes that were applied before an error, if any were. */
const withProgress = (error: Error, writtenCount: number, total: number): Error =>
  writtenCount === 0 ? error : new Error(`Stopped after ${writtenCount} of ${total} changes: ${error.message}`);

export async function writeAll(operations: readonly Operation[]): Promise<void> {
  for (let writtenCount = 0; writtenCount < operations.length; ) {
    writtenCount += await writeBatch(operations.slice(writtenCount, writtenCount + MAX_OPERATIONS)).catch(
      (error: Error) => {
        throw withProgress(error, writtenCount, operations.length);
      },
    );
  }
}

/** Sends as many leading operations as fit in one multi, and returns their number. */
async function writeBatch(operations: readonly Operation[]): Promise<number> {
  let [count, characters] = [0, 0];
  for (const operation of operations) {
    characters += JSON.stringify(operation).length;
    if (count > 0 && characters > MAX_CHARACTERS) break;
    count++;
  }
  await multi(operations.slice(0, count));
  return count;
}

export interface AclEdit {
  readonly path: string;
  readonly acl: readonly AclEntry[];
  /** The znode's czxid and the ETag of its ACL when the edit began. A recreated znode can have the same ETag. */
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
    for await (const page of listPages(path, { recursive: true, include: "names" }))
      paths.push(...page.map(({ name }) => childOf(path, name)));
  }
  // This znode is written last, so the version check of that write comes too late for its descendants.
  const [node, current] = await Promise.all([readNode(path), readAcl(path)]);
  if (node.stat.czxid !== czxid) throw new Error("Nothing was saved: the node was deleted and recreated. Reload it.");
  if (current.etag !== etag) throw new Error("Nothing was saved: the permissions changed while you were editing them.");
  for (const [writtenCount, target] of paths.toReversed().entries()) {
    try {
      if (isCancelled()) throw new Error(`Saving the permissions of ${path} was cancelled.`);
      await writeAcl(target, acl, target === path ? etag : undefined);
    } catch (error) {
      throw withProgress(error as Error, writtenCount, paths.length);
    }
  }
  return paths.length - 1;
}
