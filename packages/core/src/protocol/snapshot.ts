/**
 * The interface between the data tree and snapshot files. The tree provides a {@link SnapshotSource} and is loaded
 * through a {@link SnapshotSink}, while the storage module handles the file format. Neither imports the other.
 */
import { Reader, Writer } from "../jute/index.ts";
import type { ACL } from "./acl.ts";
import { STAT_PERSISTED_BYTES, StatPersisted } from "./stat.ts";
import type { Zxid } from "./zxid.ts";

/** The digest of a tree at a zxid. */
export interface ZxidDigest {
  zxid: Zxid;
  treeDigest: bigint;
}

/**
 * A fuzzy view of the state: it is read in several steps while transactions continue to be applied. The data may be
 * newer than the snapshot's zxid; replaying the log from that zxid makes it consistent.
 */
export interface SnapshotSource {
  /** The last zxid applied before reading began. The snapshot file is named after it. */
  readonly zxid: Zxid;
  /** Sessions and their timeouts in milliseconds. */
  readonly sessions: Iterable<readonly [sessionId: bigint, timeoutMs: number]>;
  /** The ACL table, excluding the open ACL (ID -1). */
  readonly acls: Iterable<readonly [aclId: number, acl: readonly ACL[]]>;
  /**
   * Appends node records { ustring path, buffer data, long aclId, StatPersisted }, parents first, until the writer
   * holds about `untilBytes` bytes. Returns false once all nodes are written.
   */
  writeNodes(writer: Writer, untilBytes: number): boolean;
  /** Returns the tree's current digest, or null if digests are disabled. */
  digest(): ZxidDigest | null;
  /** Returns the last zxid applied so far, which is at least `zxid`. */
  lastProcessedZxid(): Zxid;
  /** Must be called when reading ends, even if it is aborted. */
  close(): void;
}

/**
 * A zero-copy view of one node in the bytes of a snapshot. A snapshot has millions of nodes, so fields are decoded only
 * on demand. The view is valid until the reader advances; copy anything that must be kept.
 */
export class SnapshotNode {
  bytes: Uint8Array;
  /** A view of the same memory as `bytes`. */
  view: DataView;
  /** The path is `bytes[pathAt, pathEnd)`, empty for the root. */
  pathAt = 0;
  pathEnd = 0;
  /** The data is `bytes[dataAt, dataAt + dataLength)`. A length of -1 means null. */
  dataAt = 0;
  dataLength = -1;
  aclId = 0;
  /** The offset of the 60-byte StatPersisted. Its 64-bit fields, except the owner, are safe integers. */
  statAt = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Creates a node that owns its memory. */
  static of(path: Uint8Array, data: Uint8Array | null, aclId: number, stat: StatPersisted): SnapshotNode {
    const writer = new Writer();
    writer.raw(path);
    if (data !== null) writer.raw(data);
    const statAt = writer.length;
    StatPersisted.write(writer, stat);
    const node = new SnapshotNode(writer.copy());
    node.pathEnd = path.length;
    node.dataAt = path.length;
    node.dataLength = data === null ? -1 : data.length;
    node.aclId = aclId;
    node.statAt = statAt;
    return node;
  }

  /** A view of the path's bytes, not a copy. */
  get path(): Uint8Array {
    return this.bytes.subarray(this.pathAt, this.pathEnd);
  }

  /** A view of the data, not a copy. */
  get data(): Uint8Array | null {
    return this.dataLength === -1 ? null : this.bytes.subarray(this.dataAt, this.dataAt + this.dataLength);
  }

  get stat(): StatPersisted {
    return StatPersisted.read(new Reader(this.bytes, this.statAt, this.statAt + STAT_PERSISTED_BYTES));
  }
}

/** Receives a snapshot's content in file order. */
export interface SnapshotSink {
  /** A hint of the approximate number of nodes, given only if it is known. */
  expect?(nodeCount: number): void;
  session(sessionId: bigint, timeoutMs: number): void;
  acl(aclId: number, acl: ACL[]): void;
  /** Receives each node. The same object is reused for every call. */
  node(node: SnapshotNode): void;
  digest(digest: ZxidDigest): void;
}
