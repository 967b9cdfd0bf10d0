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

function copyBlockerOf(node: Child, isNeeded: boolean): string | undefined {
  if (node.stat === undefined) return "is not readable with your permissions";
  // The server replaces password hashes with "x" for clients without the admin permission.
  if (node.acl?.some(({ scheme, id }) => scheme === "digest" && id.endsWith(":x")))
    return "has an ACL that only its administrators can read";
  return isNeeded && !isPersistent(node) ? "is ephemeral and belongs to its session" : undefined;
}

export async function writeAll(operations: readonly Operation[]): Promise<void> {
  for (let writtenCount = 0; writtenCount < operations.length; ) {
    writtenCount += await writeBatch(operations.slice(writtenCount, writtenCount + MAX_OPERATIONS)).catch(
      (error: Error) => {
        throw writtenCount === 0
          ? error
          : new Error(`Stopped after ${writtenCount} of ${operations.length} changes: ${error.message}`);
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

/**
 * Sets the ACL of all descendants. Children come first, because the new ACL may forbid access through the parent.
 * @returns the number of descendants
 */
export async function setAclBelow(path: string, acl: readonly AclEntry[]): Promise<number> {
  const nodes: Child[] = [];
  for await (const page of listPages(path, { recursive: true, include: "names" })) nodes.push(...page);
  for (const { name } of nodes.toReversed()) await writeAcl(childOf(path, name), acl);
  return nodes.length;
}
