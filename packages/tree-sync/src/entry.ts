import { type ACL, OPEN_ACL_UNSAFE, Perms, parentPath, permsText } from "@vivarium/core/protocol";

/**
 * One node of a subtree that is compared, copied or exported. Entries are keyed by their path relative to the subtree's
 * root, whose path is "". Ephemeral nodes are excluded because they belong to a session.
 */
export interface Entry {
  readonly data: Uint8Array | null;
  /** Set if a file names no data. An existing node then keeps its data, and a new node gets null. */
  readonly omitsData?: true;
  /** Undefined if the source names no ACL. An existing node then keeps its ACL, and a new node gets the open ACL. */
  readonly acl?: readonly ACL[] | undefined;
  /** Undefined if a file names none, or if the server hides it. A new node is then persistent. */
  readonly lifetime?: Lifetime | undefined;
  /** The number of the next sequential child. Undefined if no child was ever deleted and none has a sequence number. */
  readonly sequence?: number | undefined;
  /** The absolute path that the node had. The console records it for the root, and offers it as the destination. */
  readonly exportedFrom?: string;
}

/** Whether the server deletes a node automatically: never, as a container, or after a time to live (TTL). */
export type Lifetime = "persistent" | "container" | { readonly ttlMs: number };

/** Whether `path` is `root` or one of its descendants. */
export const isInside = (path: string, root: string): boolean =>
  path === root || path.startsWith(root === "/" ? "/" : `${root}/`);

export const absolutePath = (root: string, path: string): string => (root === "/" ? path || "/" : `${root}${path}`);

export function relativePath(root: string, path: string): string {
  if (path === root) return "";
  return root === "/" ? path : path.slice(root.length);
}

/** Adds an entry for each parent that `entries` only implies: the one in `existing`, or else an empty one. */
export function withParents(
  entries: ReadonlyMap<string, Entry>,
  existing: ReadonlyMap<string, Entry>,
): Map<string, Entry> {
  const all = new Map(entries);
  // The iteration also visits the entries that it adds.
  for (const path of all.keys()) {
    const parent = parentPath(path);
    if (!all.has(parent)) all.set(parent, existing.get(parent) ?? { data: null });
  }
  return all;
}

/** Null data differs from empty data, because clients can tell them apart. */
export function sameData(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b;
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

/** Formats an ACL entry, such as "world:anyone:r". Permissions are a number if they include bits without a letter. */
export const aclEntryText = ({ id, perms }: ACL): string =>
  `${id.scheme}:${id.id ?? ""}:${(perms & ~Perms.ALL) === 0 ? permsText(perms) : perms}`;

/** A server replaces password hashes with "x" for clients without the ADMIN permission. */
export const hasMaskedHash = (acl: readonly ACL[] = []): boolean =>
  acl.some(({ id }) => id.scheme === "digest" && id.id?.endsWith(":x"));

/** Whether two ACLs are known to be equal. Two masks can hide different hashes. */
export function sameAcl(a: readonly ACL[] = OPEN_ACL_UNSAFE, b: readonly ACL[] = OPEN_ACL_UNSAFE): boolean {
  const keyOf = (acl: readonly ACL[]) => JSON.stringify(acl.map(aclEntryText).sort());
  return !hasMaskedHash(a) && keyOf(a) === keyOf(b);
}

/** Whether one entry of the ACL has all of these permissions. */
export const grants = (acl: readonly ACL[], needed: number): boolean =>
  acl.some(({ perms }) => (perms & needed) === needed);

/** Whether the ACL is world:anyone:cdrwa. */
export const isOpenAcl = (acl: readonly ACL[] = OPEN_ACL_UNSAFE): boolean =>
  acl.length === 1 && acl.every(({ id, perms }) => id.scheme === "world" && perms === Perms.ALL);
