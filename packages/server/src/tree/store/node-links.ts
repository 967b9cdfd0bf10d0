import { invariant } from "@vivarium/core/base";
import type { NodeExtras } from "./node-extras.ts";
import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

/** New siblings that are linked to each other and to their parent, with the total sizes of their names and data. */
export interface SiblingChain {
  readonly first: NodeId;
  readonly last: NodeId;
  readonly count: number;
  readonly nameBytes: number;
  readonly dataBytes: number;
}

/**
 * Maintains the tree structure. A node's children form a doubly linked list in creation order, and each node with
 * children keeps totals for its descendants. The root's totals cover the whole tree.
 */
export class NodeLinks {
  readonly #memory: NodeMemory;
  readonly #extras: NodeExtras;

  constructor(memory: NodeMemory, extras: NodeExtras) {
    this.#memory = memory;
    this.#extras = extras;
  }

  /** Appends a new node, whose name and data are already stored, to its parent's children. */
  attach(parent: NodeId, id: NodeId, pathLength: number): void {
    const { records } = this.#memory;
    const branch = this.#countChildren(parent, 1);
    this.#link(branch, id, id);
    const record = records.chunk(id);
    const r = records.start(id);
    this.#countName(branch, record[r + at.NAME_LENGTH] as number);
    record[r + at.PARENT] = parent;
    record[r + at.EXTRA] = at.NO_EXTRA;
    record[r + at.DIGEST] = 0;
    this.#memory.pathBytes += pathLength;
    this.addToTotals(parent, 1, Math.max(0, record[r + at.DATA_LENGTH] as number));
  }

  /** Appends several new nodes to their parent's children. The caller counts the bytes of their paths. */
  attachChain(parent: NodeId, { first, last, count, nameBytes, dataBytes }: SiblingChain): void {
    const branch = this.#countChildren(parent, count);
    this.#link(branch, first, last);
    this.#countName(branch, nameBytes);
    this.addToTotals(parent, count, dataBytes);
  }

  /** Adds to a parent's number of children, and returns its branch record. */
  #countChildren(parent: NodeId, count: number): number {
    const { extras } = this.#memory;
    const extra = this.#extras.ensure(parent);
    const fields = extras.chunk(extra);
    const f = extras.start(extra);
    fields[f + at.NUM_CHILDREN] = (fields[f + at.NUM_CHILDREN] as number) + count;
    const branch = fields[f + at.BRANCH] as number;
    return branch === at.NO_BRANCH ? this.#addBranch(extra) : branch;
  }

  /** Removes a node from its parent's children. */
  detach(id: NodeId, pathLength: number): void {
    const { records, extras, branches } = this.#memory;
    const record = records.chunk(id);
    const r = records.start(id);
    const parent = record[r + at.PARENT] as number;
    const extra = records.int(parent, at.EXTRA);
    const fields = extras.chunk(extra);
    const f = extras.start(extra);
    const branch = fields[f + at.BRANCH] as number;
    invariant(branch !== at.NO_BRANCH, "a node's parent has children");
    // Negating 0 would give -0, after which V8 uses floating point for all totals.
    this.addToTotals(parent, -1, 0 - Math.max(0, record[r + at.DATA_LENGTH] as number));
    this.#unlink(branch, id);
    this.#countName(branch, -(record[r + at.NAME_LENGTH] as number));
    const numChildren = (fields[f + at.NUM_CHILDREN] as number) - 1;
    fields[f + at.NUM_CHILDREN] = numChildren;
    if (numChildren === 0) {
      fields[f + at.BRANCH] = at.NO_BRANCH;
      branches.free(branch);
    }
    this.#memory.pathBytes -= pathLength;
  }

  /** Moves a node to the end of its parent's children, as if it had just been created. */
  moveToEnd(id: NodeId): void {
    const { records } = this.#memory;
    const branch = this.#memory.extraInt(records.int(id, at.PARENT), at.BRANCH);
    this.#unlink(branch, id);
    this.#link(branch, id, id);
  }

  /** Adds the (possibly negative) deltas to the descendant totals of `parent` and all its ancestors. */
  addToTotals(parent: NodeId, nodes: number, bytes: number): void {
    const { records, extras, branches } = this.#memory;
    for (let node = parent; node !== NONE;) {
      const record = records.chunk(node);
      const r = records.start(node);
      const branch = extras.int(record[r + at.EXTRA] as number, at.BRANCH);
      const totals = branches.chunk(branch);
      const t = branches.start(branch);
      totals[t + at.DESCENDANTS] = (totals[t + at.DESCENDANTS] as number) + nodes;
      at.addToLong(totals, t + at.BYTES_BELOW, bytes);
      node = record[r + at.PARENT] as number;
    }
  }

  #countName(branch: number, bytes: number): void {
    const { branches } = this.#memory;
    at.addToLong(branches.chunk(branch), branches.start(branch) + at.NAME_BYTES, bytes);
  }

  /** Appends the nodes from `from` to `to`, which are already linked to each other, to a list of children. */
  #link(branch: number, from: NodeId, to: NodeId): void {
    const { records, branches } = this.#memory;
    const first = branches.int(branch, at.FIRST_CHILD);
    let last = to;
    if (first === NONE) {
      branches.setInt(branch, at.FIRST_CHILD, from);
    } else {
      const firstRecord = records.chunk(first);
      const lastAt = records.start(first) + at.PREV_SIBLING;
      last = firstRecord[lastAt] as number;
      firstRecord[lastAt] = to;
      records.setInt(last, at.NEXT_SIBLING, from);
    }
    records.setInt(from, at.PREV_SIBLING, last);
    records.setInt(to, at.NEXT_SIBLING, NONE);
  }

  #unlink(branch: number, id: NodeId): void {
    const { records, branches } = this.#memory;
    const first = branches.int(branch, at.FIRST_CHILD);
    const previous = records.int(id, at.PREV_SIBLING);
    const next = records.int(id, at.NEXT_SIBLING);
    if (id === first) branches.setInt(branch, at.FIRST_CHILD, next);
    else records.setInt(previous, at.NEXT_SIBLING, next);
    records.setInt(next === NONE ? first : next, at.PREV_SIBLING, previous);
  }

  /** Allocates the branch record (first child and descendant totals) of the node with this extra record. */
  #addBranch(extra: number): number {
    const { extras, branches } = this.#memory;
    const branch = branches.allocate();
    branches.setInt(branch, at.FIRST_CHILD, NONE);
    branches.setInt(branch, at.DESCENDANTS, 0);
    branches.setNumber(branch, at.BYTES_BELOW, 0);
    branches.setNumber(branch, at.NAME_BYTES, 0);
    extras.setInt(extra, at.BRANCH, branch);
    return branch;
  }
}
