/**
 * The memory in which all znodes lie: pools of records of equal size, and a slab for names and data. Nothing per node is on
 * the garbage collector's heap. (The searchable terms: arena, slab allocator, free list.)
 *
 * Who reads and who changes nodes shares this. It knows where things lie and nothing of what they mean.
 */
import { OPEN_ACL_ID } from "./acl-table.ts";
import * as at from "./node-record.ts";
import { RecordPool } from "./node-record.ts";
import { Slab } from "./slab.ts";

/** Good until its node is removed; after that it may name another. */
export type NodeId = number;
/** The node whose path is both "" and "/". */
export const ROOT: NodeId = 0;
export const NONE: NodeId = -1;

export class NodeMemory {
  readonly records = new RecordPool(at.RECORD_INTS);
  readonly extras = new RecordPool(at.EXTRA_INTS);
  readonly branches = new RecordPool(at.BRANCH_INTS);
  /** Names and data. */
  readonly slab = new Slab();
  /** How many nodes have been removed: while it stays the same, every NodeId names what it did. */
  removals = 0;
  /** Bytes of all paths. */
  pathBytes = 0;
  #scratch = new Uint8Array(1024);

  constructor() {
    const { records, extras, branches } = this;
    // What is true of every node that has no extra, and of every one that has no children.
    extras.setInt(extras.allocate(), at.ACL_ID, OPEN_ACL_ID);
    branches.setInt(branches.allocate(), at.FIRST_CHILD, NONE);
    const root = records.allocate();
    for (const field of [at.PARENT, at.NEXT_SIBLING, at.PREV_SIBLING]) records.setInt(root, field, NONE);
    records.setInt(root, at.DATA_LENGTH, -1);
  }

  /** Memory of at least this many bytes, for the moment. */
  scratch(length: number): Uint8Array {
    if (length > this.#scratch.length) this.#scratch = new Uint8Array(2 * length);
    return this.#scratch;
  }

  /** A field that only extras have. */
  extraInt(id: NodeId, field: number): number {
    return this.extras.int(this.records.int(id, at.EXTRA), field);
  }

  /** Bytes of name and data together. */
  cellLength(id: NodeId): number {
    const dataLength = this.records.int(id, at.DATA_LENGTH);
    return this.records.int(id, at.NAME_LENGTH) + Math.max(0, dataLength);
  }

  /** Lets the slab find name and data, which is after it. Returns the name's length. */
  locate(id: NodeId): number {
    const record = this.records.chunk(id);
    const r = this.records.start(id);
    const nameLength = record[r + at.NAME_LENGTH] as number;
    const dataLength = record[r + at.DATA_LENGTH] as number;
    this.slab.locate(record[r + at.CELL] as number, dataLength > 0 ? nameLength + dataLength : nameLength);
    return nameLength;
  }

  /** Held for nodes, used or not. */
  get bytes(): number {
    return this.records.bytes + this.extras.bytes + this.branches.bytes + this.slab.bytes;
  }
}
