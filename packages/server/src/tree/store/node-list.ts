import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

/**
 * An intrusive list of the nodes of one owner, in insertion order. The links are stored in each node's extra record
 * (see node-record.ts), so the list uses no heap.
 *
 * Invariant: a node is in at most one list. It has an extra record, like every node with an owner.
 */
export class NodeList {
  readonly #memory: NodeMemory;
  #first = NONE;
  #last = NONE;
  #size = 0;

  constructor(memory: NodeMemory) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#size;
  }

  /** The first node, or NONE if the list is empty. */
  get first(): NodeId {
    return this.#first;
  }

  /** The node after `id`, which must be in the list, or NONE. */
  next(id: NodeId): NodeId {
    return this.#memory.extraInt(id, at.NEXT_OWNED);
  }

  add(id: NodeId): void {
    this.#join(this.#last, id);
    this.#join(id, NONE);
    this.#size++;
  }

  /** Removes a node, which must be in the list. */
  delete(id: NodeId): void {
    this.#join(this.#memory.extraInt(id, at.PREV_OWNED), this.#memory.extraInt(id, at.NEXT_OWNED));
    this.#size--;
  }

  #join(before: NodeId, after: NodeId): void {
    const { records, extras } = this.#memory;
    if (before === NONE) this.#first = after;
    else extras.setInt(records.int(before, at.EXTRA), at.NEXT_OWNED, after);
    if (after === NONE) this.#last = before;
    else extras.setInt(records.int(after, at.EXTRA), at.PREV_OWNED, before);
  }

  /** The list must not change during iteration. */
  *[Symbol.iterator](): Iterator<NodeId> {
    for (let id = this.#first; id !== NONE; id = this.next(id)) yield id;
  }
}
