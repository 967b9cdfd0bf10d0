/**
 * Nodes of one owner in the order in which they came, linked through their extras (an intrusive list): it takes no heap and
 * may have any length. Invariant: a node is in one list at most, and has an extra, as all have that have an owner.
 */
import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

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

  /** NONE if there is none. */
  get first(): NodeId {
    return this.#first;
  }

  add(id: NodeId): void {
    this.#join(this.#last, id);
    this.#join(id, NONE);
    this.#size++;
  }

  /** One that is in it. */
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

  /** It must not change meanwhile. */
  *[Symbol.iterator](): Iterator<NodeId> {
    for (let id = this.#first; id !== NONE; id = this.#memory.extraInt(id, at.NEXT_OWNED)) yield id;
  }
}
