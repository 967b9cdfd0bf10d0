/** Access control lists (ACLs) in their wire and storage format. */
import { type BorrowedReader, type Infer, int, nullableUstring, record, type Writer } from "../jute/index.ts";

/** Permission bits of an ACL entry. Unknown bits are stored untouched. @see ZooDefs.Perms */
export const Perms = { READ: 1, WRITE: 2, CREATE: 4, DELETE: 8, ADMIN: 16, ALL: 31 } as const;

/** An authentication scheme and an identity within that scheme. */
export const Id = record({ scheme: nullableUstring, id: nullableUstring });
/**
 * An authentication scheme and an identity within that scheme.
 *
 * @interface
 */
export type Id = Infer<typeof Id>;

export const ACL = record({
  /** Sum of {@link Perms} bits. */
  perms: int,
  id: Id,
});
/**
 * An ACL entry: an identity and the permissions (a sum of Perms) granted to it.
 *
 * @interface
 */
export type ACL = Infer<typeof ACL>;

/** The identity `world:anyone`, which matches every client, authenticated or not. */
export const ANYONE: Id = { scheme: "world", id: "anyone" };
/** Grants all permissions to every client. This ACL needs no entry in the server's ACL table. */
export const OPEN_ACL_UNSAFE: ACL[] = [{ perms: Perms.ALL, id: ANYONE }];
/** Grants read-only access to every client. */
export const READ_ACL_UNSAFE: ACL[] = [{ perms: Perms.READ, id: ANYONE }];
/** Grants all permissions to each authenticated identity of the client that creates the node. */
export const CREATOR_ALL_ACL: ACL[] = [{ perms: Perms.ALL, id: { scheme: "auth", id: "" } }];

/** The encoding of {@link OPEN_ACL_UNSAFE}. */
const OPEN_ACL_BYTES = Uint8Array.of(
  0,
  0,
  0,
  1,
  0,
  0,
  0,
  31,
  0,
  0,
  0,
  5,
  119,
  111,
  114,
  108,
  100,
  0,
  0,
  0,
  6,
  97,
  110,
  121,
  111,
  110,
  101,
);
const OPEN_ACL_VIEW = new DataView(OPEN_ACL_BYTES.buffer);
/** The size of the encoded open ACL, in bytes. */
export const OPEN_ACL_SIZE = OPEN_ACL_BYTES.length;

/**
 * Reads the ACL of a request or transaction. The common open ACL is recognized by its bytes, without decoding strings.
 */
export function readAcl(reader: BorrowedReader): ACL[] {
  if (isOpenAclAt(reader.view, reader.offset, reader.end)) {
    reader.skip(OPEN_ACL_BYTES.length);
    return OPEN_ACL_UNSAFE;
  }
  const acl: ACL[] = [];
  for (let left = reader.count(); left > 0; left--) acl.push(ACL.read(reader));
  return acl;
}

/** Writes an ACL, with the same fast path as {@link readAcl}. */
export function writeAcl(writer: Writer, acl: readonly ACL[]): void {
  if (acl === OPEN_ACL_UNSAFE) return writer.raw(OPEN_ACL_BYTES);
  writer.int(acl.length);
  for (const entry of acl) ACL.write(writer, entry);
}

/** Whether `view[offset, end)` starts with the encoding of {@link OPEN_ACL_UNSAFE}. */
export function isOpenAclAt(view: BorrowedReader["view"], offset: number, end: number): boolean {
  if (end - offset < OPEN_ACL_SIZE) return false;
  // Compare four bytes at a time. The last word overlaps the one before it.
  const last = OPEN_ACL_SIZE - 4;
  for (let i = 0; i < last; i += 4)
    if (view.getInt32(offset + i, true) !== OPEN_ACL_VIEW.getInt32(i, true)) return false;
  return view.getInt32(offset + last, true) === OPEN_ACL_VIEW.getInt32(last, true);
}

/** Formats permissions as a subset of the letters "cdrwa", in that order. */
export function permsText(perms: number): string {
  return [..."cdrwa"].filter((_, i) => (perms & (PERM_ORDER[i] as number)) !== 0).join("");
}

/** Parses letters from "cdrwa" into a sum of Perms. Returns undefined if any other character occurs. */
export function permsOf(letters: string): number | undefined {
  let perms = 0;
  for (const letter of letters) {
    const bit = PERM_ORDER["cdrwa".indexOf(letter)];
    if (bit === undefined) return undefined;
    perms |= bit;
  }
  return perms;
}

const PERM_ORDER = [Perms.CREATE, Perms.DELETE, Perms.READ, Perms.WRITE, Perms.ADMIN];

/**
 * The maximum number of identities per connection. They are forwarded with each write, and the leader refuses a write
 * with more.
 */
export const MAX_IDENTITIES = 1000;
/** The maximum encoded size of a connection's identities. */
export const MAX_IDENTITIES_BYTES = 128 << 10;
/** The maximum size of a stored ACL. A larger ACL in a snapshot is treated as corruption. */
export const MAX_ACL_BYTES = 4 << 20;
