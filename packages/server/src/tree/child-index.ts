import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";
import { SortedChildren } from "./sorted-children.ts";

/** A parent with more children than this has an index. */
export const MAX_UNINDEXED_CHILDREN = 512;
/** So has a parent whose children's names are longer than this in total, because long names are slow to compare. */
const MAX_UNINDEXED_NAME_BYTES = 64 * 1024;

/**
 * Keeps the children of each large parent sorted, so that a page of them costs time proportional to its size. The
 * children of a small parent are sorted on demand.
 *
 * An index is built when its parent becomes large, and is updated with every later child, also while a snapshot is
 * loaded. No call therefore sorts many children. It is dropped when the parent has shrunk to half of both limits.
 */
export class ChildIndex {
  readonly #memory: NodeMemory;
  readonly #isEnabled: boolean;
  readonly #byParent = new Map<NodeId, SortedChildren>();
  /** The allocated bytes of all indexes. */
  bytes = 0;

  constructor(memory: NodeMemory, isEnabled: boolean) {
    this.#memory = memory;
    this.#isEnabled = isEnabled;
  }

  of(parent: NodeId): SortedChildren {
    return this.#byParent.get(parent) ?? new SortedChildren(this.#memory, this.#childrenOf(parent), true);
  }

  /** Call after a node is linked to its parent and its czxid is stored. */
  added(child: NodeId): void {
    if (!this.#isEnabled) return;
    const parent = this.#memory.records.int(child, at.PARENT);
    const count = this.#memory.extraInt(parent, at.NUM_CHILDREN);
    const nameBytes = this.#nameBytesOf(parent);
    if (isSmall(count, nameBytes)) return;
    const index = this.#byParent.get(parent);
    if (index !== undefined) {
      const before = index.bytes;
      index.insert(child);
      this.bytes += index.bytes - before;
    } else if (count > MAX_UNINDEXED_CHILDREN || nameBytes > MAX_UNINDEXED_NAME_BYTES) {
      const built = new SortedChildren(this.#memory, this.#childrenOf(parent), false);
      this.#byParent.set(parent, built);
      this.bytes += built.bytes;
    }
  }

  /** Call before a node is unlinked from its parent. */
  removing(child: NodeId): void {
    if (this.#byParent.size === 0) return;
    const { records } = this.#memory;
    const parent = records.int(child, at.PARENT);
    const index = this.#byParent.get(parent);
    if (index === undefined) return;
    this.bytes -= index.bytes;
    const count = this.#memory.extraInt(parent, at.NUM_CHILDREN) - 1;
    if (isSmall(count, this.#nameBytesOf(parent) - records.int(child, at.NAME_LENGTH))) {
      this.#byParent.delete(parent);
      return;
    }
    index.remove(child);
    this.bytes += index.bytes;
  }

  #nameBytesOf(parent: NodeId): number {
    return this.#memory.branches.number(this.#memory.extraInt(parent, at.BRANCH), at.NAME_BYTES);
  }

  #childrenOf(parent: NodeId): NodeId[] {
    const { records, branches } = this.#memory;
    const children: NodeId[] = [];
    let child = branches.int(this.#memory.extraInt(parent, at.BRANCH), at.FIRST_CHILD);
    for (; child !== NONE; child = records.int(child, at.NEXT_SIBLING)) children.push(child);
    return children;
  }
}

/** Whether a parent is so small that it never has an index. */
function isSmall(count: number, nameBytes: number): boolean {
  return count <= MAX_UNINDEXED_CHILDREN / 2 && nameBytes <= MAX_UNINDEXED_NAME_BYTES / 2;
}
