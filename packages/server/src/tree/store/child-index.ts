import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";
import { sortByCzxid } from "./sort-by-czxid.ts";
import { SortedChildren } from "./sorted-children.ts";

/** A parent with more children than this has an index. */
export const MAX_UNINDEXED_CHILDREN = 512;
/** So has a parent whose children's names are longer than this in total, because long names are slow to compare. */
const MAX_UNINDEXED_NAME_BYTES = 64 * 1024;
/** While a snapshot is loaded, up to this many children are inserted in any order, because they fit in the CPU cache. */
export const MAX_UNORDERED_INSERTS = 8192;

/**
 * Keeps the children of each large parent sorted, so that a page of them costs time proportional to its size. The
 * children of a small parent are sorted on demand.
 *
 * An index is built when its parent becomes large, and is updated with every later child, so no request sorts many
 * children. It is dropped when the parent has shrunk to half of both limits. Apache's snapshots list children in hash
 * order, where each insert into a very large index would be a slow search. Such a parent is sorted once, after loading.
 */
export class ChildIndex {
  readonly #memory: NodeMemory;
  readonly #isEnabled: boolean;
  readonly #byParent = new Map<NodeId, SortedChildren>();
  /** The large parents whose children are being loaded out of order. They have no index until `finishLoading`. */
  readonly #unsorted = new Set<NodeId>();
  /** The allocated bytes of all indexes. */
  bytes = 0;

  constructor(memory: NodeMemory, isEnabled: boolean) {
    this.#memory = memory;
    this.#isEnabled = isEnabled;
  }

  of(parent: NodeId): SortedChildren {
    return this.#byParent.get(parent) ?? new SortedChildren(this.#memory, this.#childrenOf(parent), true);
  }

  /** Call after `first` and the siblings after it are linked to their parent and their czxids are stored. */
  added(first: NodeId): void {
    if (!this.#isEnabled) return;
    const { records } = this.#memory;
    const parent = records.int(first, at.PARENT);
    const index = this.#byParent.get(parent);
    if (index === undefined) {
      if (this.#isLarge(parent)) this.#build(parent, this.#childrenOf(parent));
      return;
    }
    for (let child = first; child !== NONE; child = records.int(child, at.NEXT_SIBLING)) this.#insert(index, child);
  }

  /** Like {@link added}, for nodes from a snapshot. {@link finishLoading} must follow before a node is removed. */
  loaded(first: NodeId): void {
    if (!this.#isEnabled) return;
    const { records } = this.#memory;
    const parent = records.int(first, at.PARENT);
    const index = this.#byParent.get(parent);
    if (index === undefined) {
      if (this.#isLarge(parent) && !this.#unsorted.has(parent)) this.#build(parent, this.#childrenOf(parent));
      return;
    }
    const needsOrder = this.#memory.extraInt(parent, at.NUM_CHILDREN) > MAX_UNORDERED_INSERTS;
    for (let child = first; child !== NONE; child = records.int(child, at.NEXT_SIBLING)) {
      if (needsOrder && records.number(child, at.CZXID) < index.highestCzxid) {
        this.#byParent.delete(parent);
        this.bytes -= index.bytes;
        this.#unsorted.add(parent);
        return;
      }
      this.#insert(index, child);
    }
  }

  finishLoading(): void {
    for (const parent of this.#unsorted) this.#build(parent, sortByCzxid(this.#memory, this.#childrenOf(parent)));
    this.#unsorted.clear();
  }

  #isLarge(parent: NodeId): boolean {
    const count = this.#memory.extraInt(parent, at.NUM_CHILDREN);
    return count > MAX_UNINDEXED_CHILDREN || this.#nameBytesOf(parent) > MAX_UNINDEXED_NAME_BYTES;
  }

  #insert(index: SortedChildren, child: NodeId): void {
    const before = index.bytes;
    index.insert(child);
    this.bytes += index.bytes - before;
  }

  #build(parent: NodeId, children: NodeId[]): void {
    const index = new SortedChildren(this.#memory, children, false);
    this.#byParent.set(parent, index);
    this.bytes += index.bytes;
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
    if (
      count <= MAX_UNINDEXED_CHILDREN / 2 &&
      this.#nameBytesOf(parent) - records.int(child, at.NAME_LENGTH) <= MAX_UNINDEXED_NAME_BYTES / 2
    ) {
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
