import { isSpecialPath, OPEN_ACL_UNSAFE, Perms, parentOf } from "@vivarium/core/protocol";
import { absolutePath, type Entry, grants, hasMaskedHash, sameAcl, sameData, withParents } from "./entry.ts";
import type { LiveEntry, LiveTree } from "./live-tree.ts";
import { preserveRoot, type RootOptions } from "./preserve-root.ts";
import { impliedSequence, nextSequenceOf } from "./sequences.ts";
import { asTemporary, isTemporary } from "./temporary-acl.ts";
import { TreeSyncError } from "./tree-store.ts";

/** One step of a plan that makes a subtree match another. The path is absolute. */
export type Change = NodeChange | { readonly what: "sequence"; readonly path: string; readonly sequence: number };

export type NodeChange =
  | { readonly what: "create"; readonly path: string; readonly after: Entry }
  | { readonly what: "set"; readonly path: string; readonly before: LiveEntry; readonly after: Entry }
  | { readonly what: "acl"; readonly path: string; readonly before: LiveEntry; readonly after: Entry }
  | { readonly what: "delete"; readonly path: string; readonly before: LiveEntry };

/** The desired state of a subtree. */
export interface Source {
  readonly entries: ReadonlyMap<string, Entry>;
  /** The ancestors of the subtree by absolute path, if the source has them. Existing ones keep their data and ACL. */
  readonly ancestors?: ReadonlyMap<string, Entry>;
}

/** Whether a change finishes an interrupted run: it replaces a temporary ACL, or writes the first data of a large node. */
export function resumes(change: Change): boolean {
  if (change.what !== "acl" && change.what !== "set") return false;
  const { acl, data, stat } = change.before;
  return isTemporary(acl) && (change.what === "acl" || (data === null && stat.version === 0 && stat.aversion === 0));
}

/** Whether a change replaces existing content. Creating a node, raising a counter or finishing an interrupted run does not. */
export const overwrites = (change: Change): boolean =>
  change.what !== "create" && change.what !== "sequence" && !resumes(change);

export const byPath = (a: Change, b: Change): number => Number(a.path > b.path) - Number(a.path < b.path);

/**
 * Returns all changes that make `live` match `source`, including the creation of missing parents. With `prune`, nodes
 * that are not in the source are deleted. Pass the changes to {@link checkChanges} before showing or applying them.
 *
 * @throws TreeSyncError if a node of the source could keep a temporary ACL, or if {@link preserveRoot} refuses the prune
 */
export function planChanges(
  source: Source,
  live: LiveTree,
  { prune, ...options }: RootOptions & { readonly prune: boolean },
): Change[] {
  const desired = withParents(source.entries, live.entries);
  const changes: Change[] = [];
  const counters = new Map<string, Counter>();
  for (const path of desired.size === 0 ? [] : live.missingAncestors) {
    const after = source.ancestors?.get(path) ?? { data: null };
    changes.push({ what: "create", path, after });
    counters.set(path, { isNew: true, current: 0, desired: after.sequence });
  }
  for (const [path, after] of source.ancestors ?? []) {
    if (live.missingAncestors.includes(path)) continue;
    // An interrupted run may have created this ancestor, and not yet have set its final ACL or raised its counter.
    const before = live.ancestors.get(path);
    if (before?.acl === undefined) {
      rejectIfMayBeTemporary(path, after);
      continue;
    }
    counters.set(path, { isNew: false, current: nextSequenceOf(before.stat), desired: after.sequence });
    if (isTemporary(before.acl)) changes.push(...updatesOf(path, before, { ...after, omitsData: true }));
  }
  for (const [key, after] of desired) {
    const path = absolutePath(live.root, key);
    const before = live.entries.get(key);
    counters.set(path, {
      isNew: before === undefined,
      current: before === undefined ? 0 : nextSequenceOf(before.stat),
      desired: source.entries.get(key)?.sequence,
    });
    if (before === undefined) changes.push({ what: "create", path, after });
    else changes.push(...updatesOf(path, before, source.entries.get(key) ?? { data: null, omitsData: true }));
  }
  const extraneous = prune ? deletesOf(live, (key) => key !== "" && !desired.has(key), options) : [];
  return [...changes.sort(byPath), ...sequenceChanges(counters, live.ancestorSequence), ...extraneous];
}

/** Refuses an ancestor whose ACL is unknown, unless a restore can create it without a temporary ACL. */
function rejectIfMayBeTemporary(path: string, { acl, sequence }: Entry): void {
  if (acl === undefined || grants(acl, sequence === undefined ? Perms.CREATE : Perms.CREATE | Perms.DELETE)) return;
  throw new TreeSyncError(
    `Nothing was changed: cannot check whether ${path} has a temporary ACL from an interrupted restore. Use an identity with the READ or ADMIN permission on it.`,
  );
}

function updatesOf(path: string, before: LiveEntry, after: Entry): Change[] {
  if (after.acl === undefined && isTemporary(before.acl)) {
    // A large node whose source names no ACL is created with this one.
    if (sameAcl(before.acl, asTemporary(OPEN_ACL_UNSAFE)))
      return updatesOf(path, before, { ...after, acl: OPEN_ACL_UNSAFE });
    throw new TreeSyncError(
      `Nothing was changed: ${path} has a temporary ACL from an unfinished copy, and the source has no ACL to replace it. Run that copy again, or set the ACL.`,
    );
  }
  const updates: Change[] = [];
  if (!after.omitsData && !sameData(before.data, after.data)) updates.push({ what: "set", path, before, after });
  if (after.acl !== undefined && !sameAcl(before.acl, after.acl)) updates.push({ what: "acl", path, before, after });
  // A read-only node needs its new ACL first.
  return before.acl?.some(({ perms }) => (perms & Perms.WRITE) !== 0) ? updates : updates.reverse();
}

/**
 * Returns the changes that delete the selected entries, children first. Every planned delete comes from here.
 *
 * @throws TreeSyncError see {@link preserveRoot}
 */
export function deletesOf(
  { root, entries }: LiveTree,
  isSelected: (key: string) => boolean,
  options: RootOptions = {},
): NodeChange[] {
  preserveRoot(root, options);
  return [...entries]
    .filter(([key]) => isSelected(key))
    .map(([key, before]): NodeChange => ({ what: "delete", path: absolutePath(root, key), before }))
    .sort(byPath)
    .reverse();
}

interface Counter {
  readonly isNew: boolean;
  readonly current: number;
  readonly desired: number | undefined;
}

/**
 * Yields a change for each counter that is still too low after the missing children are created. If an entry has no
 * counter, it is inferred from the names of the children. This includes the parent of the topmost new node.
 */
function* sequenceChanges(counters: ReadonlyMap<string, Counter>, ancestorSequence: number): Iterable<Change> {
  const created = new Map<string, number>();
  const implied = new Map<string, number>();
  const all = new Map(counters);
  for (const [path, { isNew }] of counters) {
    if (path === "/") continue;
    const parent = parentOf(path);
    if (isNew) created.set(parent, (created.get(parent) ?? 0) + 1);
    if (isNew && !all.has(parent)) all.set(parent, { isNew: false, current: ancestorSequence, desired: undefined });
    implied.set(parent, Math.max(implied.get(parent) ?? 0, impliedSequence(path)));
  }
  for (const [path, { current, desired = implied.get(path) ?? 0 }] of all) {
    if (desired > current + (created.get(path) ?? 0)) yield { what: "sequence", path, sequence: desired };
  }
}

/**
 * Refuses changes to `live` that would lock a user out, that are certain to fail, or that overwrite nodes from the root
 * (see {@link preserveRoot}).
 *
 * @throws TreeSyncError
 */
export function checkChanges(
  changes: readonly Change[],
  live: Pick<LiveTree, "root" | "skipped" | "hasChroot">,
  options: RootOptions = {},
): void {
  const reserved = changes.find((change) => overwrites(change) && change.path !== "/" && isSpecialPath(change.path));
  if (reserved !== undefined && !live.hasChroot)
    throw new TreeSyncError(`Nothing was changed: ${reserved.path} belongs to the server. Choose another destination.`);
  const planned = new Map(changes.filter(({ what }) => what !== "sequence").map(({ path, what }) => [path, what]));
  for (const [path, reason] of live.skipped) {
    if (planned.get(path) === "create" || planned.get(parentOf(path)) === "delete") {
      const advice = reason === "ephemeral" ? " Stop the client that owns it, and try again." : "";
      throw new TreeSyncError(
        `Nothing was changed: ${path} is ${reason}, so it cannot be replaced or removed.${advice}`,
      );
    }
  }
  for (const change of changes) {
    if ((change.what === "create" || change.what === "acl") && hasMaskedHash(change.after.acl)) {
      throw new TreeSyncError(
        `Nothing was changed: the ACL for ${change.path} has a masked password hash (digest:USER:x), which no password matches. Copy or export the source with its ADMIN permission, or correct the ACL in an exported file.`,
      );
    }
  }
  if (changes.some(overwrites)) preserveRoot(live.root, options, "overwrite");
}
