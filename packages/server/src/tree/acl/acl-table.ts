import { type ACL, OPEN_ACL_UNSAFE, Perms } from "@vivarium/core/protocol";
import { heapOfAcl } from "../heap-size.ts";
import { HashMap } from "../maps/hash-map.ts";
import { hashOfText, mixHash } from "../maps/text-hash.ts";

/** The ID of the open ACL (world:anyone with all permissions). It is stored neither in this table nor in snapshots. */
export const OPEN_ACL_ID = -1;
const OPEN: readonly ACL[] = [{ perms: Perms.ALL, id: { scheme: "world", id: "anyone" } }];
/**
 * Substitutes for an ID that a snapshot's nodes use but its table lacks, as in some snapshots written by Apache. It
 * denies all access until log replay supplies the list.
 */
const DENY_ALL: readonly ACL[] = [{ perms: 0, id: { scheme: "world", id: "anyone" } }];

interface Entry {
  readonly acl: readonly ACL[];
  readonly hash: number;
  uses: number;
}

/**
 * Deduplicated, reference-counted access control lists. Nodes store a small integer ID instead of the list, and unused
 * lists are dropped. IDs are local to this server and never reused.
 *
 * @see ReferenceCountedACLCache
 */
export class AclTable {
  readonly #entries = new Map<number, Entry>();
  /** IDs by hash. After a collision only the later list is found, so the earlier one may be stored twice. */
  readonly #ids = new HashMap<number>();
  readonly #seed: number;
  #lastId = 0;
  #heapBytes = 0;

  constructor(hashSeed = 0) {
    this.#seed = hashSeed;
  }

  get heapBytes(): number {
    return this.#heapBytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The highest ID assigned so far. */
  get lastId(): number {
    return this.#lastId;
  }

  /** Returns the list for an ID, or a list that grants nothing if the ID is unknown. */
  get(id: number): readonly ACL[] {
    if (id === OPEN_ACL_ID) return OPEN;
    return this.#entries.get(id)?.acl ?? DENY_ALL;
  }

  /** Returns the ID of a list, adding it if necessary, and increments its reference count. */
  acquire(acl: readonly ACL[]): number {
    if (isOpen(acl)) return OPEN_ACL_ID;
    const hash = hashOfAcl(this.#seed, acl);
    let id = this.#idOf(acl, hash);
    if (id === undefined) {
      id = ++this.#lastId;
      this.#add(id, { acl: [...acl], hash, uses: 0 });
    }
    this.use(id);
    return id;
  }

  /** Whether the list is already stored, so that another use needs no more memory. */
  has(acl: readonly ACL[]): boolean {
    return isOpen(acl) || this.#idOf(acl, hashOfAcl(this.#seed, acl)) !== undefined;
  }

  #idOf(acl: readonly ACL[], hash: number): number | undefined {
    const id = this.#ids.get(hash);
    return id !== undefined && isSame(this.get(id), acl) ? id : undefined;
  }

  /** Increments the reference count. */
  use(id: number): void {
    if (id > this.#lastId) this.#lastId = id;
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.uses++;
  }

  /** Decrements the reference count and drops the list when it reaches zero. */
  release(id: number): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined && --entry.uses === 0) this.#drop(id, entry);
  }

  /** Adds an entry from a snapshot's table, with a reference count of zero. */
  load(id: number, acl: readonly ACL[]): void {
    this.#add(id, { acl, hash: hashOfAcl(this.#seed, acl), uses: 0 });
    if (id > this.#lastId) this.#lastId = id;
  }

  dropUnused(): void {
    for (const [id, entry] of this.#entries) if (entry.uses === 0) this.#drop(id, entry);
  }

  /** Returns a copy of the current entries. */
  entries(): [aclId: number, acl: readonly ACL[]][] {
    return Array.from(this.#entries, ([id, { acl }]) => [id, acl]);
  }

  #add(id: number, entry: Entry): void {
    this.#entries.set(id, entry);
    this.#ids.set(entry.hash, id);
    this.#heapBytes += heapOfAcl(entry.acl);
  }

  #drop(id: number, entry: Entry): void {
    this.#heapBytes -= heapOfAcl(entry.acl);
    this.#entries.delete(id);
    if (this.#ids.get(entry.hash) === id) this.#ids.delete(entry.hash);
  }
}

function isOpen(acl: readonly ACL[]): boolean {
  if (acl === OPEN_ACL_UNSAFE) return true;
  const onlyEntry = acl[0];
  return (
    acl.length === 1 &&
    onlyEntry?.perms === Perms.ALL &&
    onlyEntry.id.scheme === "world" &&
    onlyEntry.id.id === "anyone"
  );
}

// Two lists are the same when they have the same entries in the same order.
function isSame(first: readonly ACL[], second: readonly ACL[]): boolean {
  if (first.length !== second.length) return false;
  return first.every(({ perms, id }, i) => {
    const entry = second[i] as ACL;
    return perms === entry.perms && id.scheme === entry.id.scheme && id.id === entry.id.id;
  });
}

function hashOfAcl(seed: number, acl: readonly ACL[]): number {
  const withText = (hash: number, text: string | null) => hashOfText(mixHash(hash, text?.length ?? -1), text ?? "");
  return acl.reduce((hash, { perms, id }) => withText(withText(mixHash(hash, perms), id.scheme), id.id), seed);
}
