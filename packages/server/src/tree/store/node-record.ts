/**
 * The memory layout of a znode. Every node has a 48-byte record.
 *
 * A second record, the "extra", holds everything that differs from a newly created persistent node with the open ACL:
 * changes, children, an owner or another ACL. Most nodes of a large tree never need one, and share extra 0, which holds
 * the defaults. A third record, the "branch", describes a node's descendants and exists only for nodes with children.
 *
 * Fields are offsets in 32-bit integers of native byte order. A 64-bit field is two integers, high half first.
 */
import { markFreed } from "@vivarium/core/base";
import { SlotPool } from "./slot-pool.ts";

// Fields of the main record
export const CZXID = 0;
export const CTIME = 2;
/** The index of its extra, or {@link NO_EXTRA}. */
export const EXTRA = 4;
/** The slab slot that holds the name followed by the data. */
export const CELL = 5;
export const NAME_LENGTH = 6;
/** The length of the data in bytes; -1 for null. */
export const DATA_LENGTH = 7;
export const PARENT = 8;
export const NEXT_SIBLING = 9;
/** The previous sibling. For the first child this points to the last child, so that appending takes constant time. */
export const PREV_SIBLING = 10;
export const DIGEST = 11;
export const RECORD_INTS = 12;

// Fields of the extra
export const MZXID = 0;
export const MTIME = 2;
export const PZXID = 4;
export const VERSION = 6;
/** The persisted cversion, which counts child creations. Clients see 2 × this − NUM_CHILDREN. */
export const CVERSION = 7;
export const AVERSION = 8;
/** The stored ephemeralOwner. The {@link Kind} in FLAGS determines its meaning. */
export const OWNER = 9;
export const NUM_CHILDREN = 11;
/** The index of its branch, or {@link NO_BRANCH}. */
export const BRANCH = 12;
export const ACL_ID = 13;
/** Checksum of path and data, from which the node's digest continues over its Stat. */
export const PREFIX_CRC = 14;
/** A {@link Kind}, and {@link UNDIGESTED}. */
export const FLAGS = 15;
/** Links in the list of its session's ephemerals, of containers, or of TTL nodes. */
export const PREV_OWNED = 16;
export const NEXT_OWNED = 17;
export const EXTRA_INTS = 18;

export const NO_EXTRA = 0;

// Fields of the branch
export const FIRST_CHILD = 0;
/** The number of descendants, and the total size of their data. */
export const DESCENDANTS = 1;
export const BYTES_BELOW = 2;
/** The total size of its children's names. */
export const NAME_BYTES = 4;
export const BRANCH_INTS = 6;

export const NO_BRANCH = 0;

/** Bits 0-1 of FLAGS. @see NodeKind in @vivarium/core/protocol */
export const Kind = { normal: 0, ephemeral: 1, container: 2, ttl: 3 } as const;
export type Kind = (typeof Kind)[keyof typeof Kind];
export const KIND_MASK = 3;
/** A bit in FLAGS: the node is excluded from the tree digest. */
export const UNDIGESTED = 4;

const CHUNK_SHIFT = 15;
const CHUNK_MASK = (1 << CHUNK_SHIFT) - 1;
const TWO_POW_32 = 0x1_0000_0000;
/** Records in the first chunk of a new tree. */
const FIRST_RECORDS = 128;
const NO_RECORDS = new Int32Array(0);

/** Adds a signed 32-bit integer to the 64-bit field at `ints[at]`, without converting the field to floating point. */
export function addToLong(ints: Int32Array, at: number, delta: number): void {
  const before = ints[at + 1] as number;
  const after = (before + delta) | 0;
  ints[at + 1] = after;
  const carry = after >>> 0 < before >>> 0 ? 1 : 0;
  ints[at] = (ints[at] as number) + (delta >> 31) + carry;
}

/** Copies a big-endian 64-bit integer into the field at `ints[at]`. */
export function copyLong(from: DataView, offset: number, ints: Int32Array, at: number): void {
  ints[at] = from.getInt32(offset);
  ints[at + 1] = from.getInt32(offset + 4);
}

/** Records of one size, in chunks of two megabytes at most. */
export class RecordPool extends SlotPool {
  readonly #recordInts: number;
  readonly #chunks: Int32Array[] = [];

  constructor(recordInts: number) {
    super({ slotBytes: 4 * recordInts, shift: CHUNK_SHIFT, firstSlots: FIRST_RECORDS });
    this.#recordInts = recordInts;
  }

  protected makeChunk(number: number, records: number): void {
    const ints = new Int32Array(this.#recordInts * records);
    ints.set(this.#chunks[number] ?? NO_RECORDS);
    this.#chunks[number] = ints;
  }

  protected dropChunk(number: number): void {
    this.#chunks[number] = NO_RECORDS;
  }

  protected nextFree(id: number): number {
    return this.int(id, 0);
  }

  protected setNextFree(id: number, next: number): void {
    const start = this.start(id);
    markFreed(this.chunk(id), start, start + this.#recordInts);
    this.setInt(id, 0, next);
  }

  int(id: number, field: number): number {
    return (this.#chunks[id >>> CHUNK_SHIFT] as Int32Array)[(id & CHUNK_MASK) * this.#recordInts + field] as number;
  }

  setInt(id: number, field: number, value: number): void {
    (this.#chunks[id >>> CHUNK_SHIFT] as Int32Array)[(id & CHUNK_MASK) * this.#recordInts + field] = value;
  }

  /** Reads a 64-bit field. */
  number(id: number, field: number): number {
    const ints = this.#chunks[id >>> CHUNK_SHIFT] as Int32Array;
    const at = (id & CHUNK_MASK) * this.#recordInts + field;
    return (ints[at] as number) * TWO_POW_32 + ((ints[at + 1] as number) >>> 0);
  }

  setNumber(id: number, field: number, value: number): void {
    const ints = this.#chunks[id >>> CHUNK_SHIFT] as Int32Array;
    const at = (id & CHUNK_MASK) * this.#recordInts + field;
    ints[at] = Math.floor(value / TWO_POW_32);
    ints[at + 1] = value;
  }

  /** Returns the array that holds a record, at offset {@link start}. Use it to access many fields. */
  chunk(id: number): Int32Array {
    return this.#chunks[id >>> CHUNK_SHIFT] as Int32Array;
  }

  start(id: number): number {
    return (id & CHUNK_MASK) * this.#recordInts;
  }
}
