import { OPEN_ACL_ID } from "../acl/acl-table.ts";
import * as at from "./node-record.ts";
import { RecordPool } from "./node-record.ts";
import { Slab } from "./slab.ts";

/**
 * Identifies a node in memory. It is valid until the node is removed, after which it may be reused for another node.
 */
export type NodeId = number;
/** The node whose path is both "" and "/". */
export const ROOT: NodeId = 0;
export const NONE: NodeId = -1;

/**
 * Off-heap storage (an arena) for all znodes: pools of fixed-size records, and a slab allocator for names and data. No
 * per-node object is on the garbage-collected heap. This class handles only the layout, and is shared by the code that
 * reads and changes nodes.
 */
export class NodeMemory {
  readonly records = new RecordPool(at.RECORD_INTS);
  readonly extras = new RecordPool(at.EXTRA_INTS);
  readonly branches = new RecordPool(at.BRANCH_INTS);
  /** Names and data. */
  readonly slab = new Slab();
  /** The number of nodes removed so far. All NodeIds stay valid while it is unchanged. */
  removals = 0;
  /** Bytes of all paths. */
  pathBytes = 0;
  #scratch = new Uint8Array(1024);

  constructor() {
    const { records, extras, branches } = this;
    // Record 0 of each pool holds the defaults for nodes without an extra or without children.
    extras.setInt(extras.allocate(), at.ACL_ID, OPEN_ACL_ID);
    branches.setInt(branches.allocate(), at.FIRST_CHILD, NONE);
    const root = records.allocate();
    for (const field of [at.PARENT, at.NEXT_SIBLING, at.PREV_SIBLING]) records.setInt(root, field, NONE);
    records.setInt(root, at.DATA_LENGTH, -1);
  }

  /** Returns a temporary buffer of at least `length` bytes, valid until the next call. */
  scratch(length: number): Uint8Array {
    if (length > this.#scratch.length) this.#scratch = new Uint8Array(2 * length);
    return this.#scratch;
  }

  /** Reads a field of the node's extra record (see node-record.ts). */
  extraInt(id: NodeId, field: number): number {
    return this.extras.int(this.records.int(id, at.EXTRA), field);
  }

  /** Bytes of name and data together. */
  cellLength(id: NodeId): number {
    const dataLength = this.records.int(id, at.DATA_LENGTH);
    return this.records.int(id, at.NAME_LENGTH) + Math.max(0, dataLength);
  }

  /** Positions the slab at the node's cell (name, then data). Returns the length of the name. */
  locate(id: NodeId): number {
    const record = this.records.chunk(id);
    const r = this.records.start(id);
    const nameLength = record[r + at.NAME_LENGTH] as number;
    const dataLength = record[r + at.DATA_LENGTH] as number;
    this.slab.locate(record[r + at.CELL] as number, dataLength > 0 ? nameLength + dataLength : nameLength);
    return nameLength;
  }

  /** The total allocated bytes, including free slots. */
  get bytes(): number {
    return this.records.bytes + this.extras.bytes + this.branches.bytes + this.slab.bytes;
  }
}
