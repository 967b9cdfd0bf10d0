import { invariant } from "@vivarium/core/base";
import type { BorrowedBytes } from "@vivarium/core/jute";
import { NONE, type NodeId, type NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

/** The capacity of a block. An insert or delete moves at most this many node IDs. */
export const BLOCK_CHILDREN = 512;
const HALF_BLOCK = BLOCK_CHILDREN / 2;

/** A run of consecutive children in `ids[0, length)`. It is never empty. */
interface Block {
  readonly ids: Int32Array;
  length: number;
}

/** A position in the order of children. No child needs to have it. The empty name precedes all other names. */
export interface ChildKey {
  readonly czxid: number;
  /** The name is `bytes[start, end)`, in UTF-8. */
  readonly bytes: BorrowedBytes;
  readonly start: number;
  readonly end: number;
}

/**
 * The children of one node, ordered by czxid and then by the bytes of their names. Both are replicated and never
 * change, so every server has the same order.
 *
 * It is an array of sorted blocks of node IDs. A search is a binary search over the blocks and then within one.
 * Invariant: two adjacent blocks after the first hold more than half a block together, which bounds the memory per child.
 */
export class SortedChildren {
  readonly #memory: NodeMemory;
  readonly #blocks: Block[] = [];
  /** The czxid of each block's first child. Searching this array avoids a CPU cache miss for each block and node. */
  readonly #firstCzxids: number[] = [];

  /**
   * The number of children at the start of the first block that are removed, but still stored. Queues, locks, recursive
   * deletes and closing sessions remove the oldest children, and this avoids moving the block's other IDs each time.
   */
  #removedCount = 0;

  /** No child has a higher czxid. It is that of the last child, unless that child was removed. */
  highestCzxid = Number.NEGATIVE_INFINITY;

  /** @param isFinal whether no child will be added, so that a few children need no whole block */
  constructor(memory: NodeMemory, children: NodeId[], isFinal: boolean) {
    this.#memory = memory;
    const { records } = memory;
    if (!hasRisingCzxids(memory, children)) {
      children.sort(
        (a, b) => records.number(a, at.CZXID) - records.number(b, at.CZXID) || compare(memory, a, keyOf(memory, b)),
      );
    }
    const capacity = isFinal ? children.length : BLOCK_CHILDREN;
    for (const child of children) this.#append(child, capacity);
  }

  /** The last child, or NONE. */
  get last(): NodeId {
    const block = this.#blocks[this.#blocks.length - 1];
    return block === undefined ? NONE : (block.ids[block.length - 1] as NodeId);
  }

  /** The allocated bytes, including empty slots. */
  get bytes(): number {
    return this.#blocks.length * BLOCK_CHILDREN * Int32Array.BYTES_PER_ELEMENT;
  }

  /** Returns an iterator at the first child after `key`. It is valid until the next change. */
  after(key: ChildKey): ChildIterator {
    this.#dropRemoved();
    const index = this.#blockOf(key);
    const block = this.#blocks[index];
    return new ChildIterator(this.#blocks, index, block === undefined ? 0 : this.#slotAfter(block, key));
  }

  /** Adds a child whose name and czxid are stored. */
  insert(child: NodeId): void {
    const memory = this.#memory;
    if (memory.records.number(child, at.CZXID) > this.highestCzxid) {
      this.#append(child, BLOCK_CHILDREN);
      return;
    }
    const { last } = this;
    const key = keyOf(this.#memory, child);
    if (last === NONE || compare(memory, last, key) < 0) {
      this.#append(child, BLOCK_CHILDREN);
      return;
    }
    this.#dropRemoved();
    const index = this.#blockOf(key);
    const block = this.#blocks[index] as Block;
    const slot = this.#slotAfter(block, key);
    if (block.length < BLOCK_CHILDREN) {
      insertAt(block, slot, child);
    } else {
      const upper = this.#split(index);
      if (slot <= block.length) insertAt(block, slot, child);
      else insertAt(upper, slot - block.length, child);
    }
    if (slot === 0) this.#firstCzxids[index] = key.czxid;
  }

  /** Removes a child whose name and czxid are still stored. */
  remove(child: NodeId): void {
    const first = this.#blocks[0];
    if (first !== undefined && first.ids[this.#removedCount] === child) {
      if (++this.#removedCount < first.length) return;
      this.#removedCount = 0;
      this.#removeBlock(0);
      return;
    }
    this.#dropRemoved();
    const index = this.#blockOf(keyOf(this.#memory, child));
    const block = this.#blocks[index];
    // Scanning the IDs is faster than a binary search, which reads one node record per step.
    const slot = block?.ids.indexOf(child) ?? -1;
    invariant(block !== undefined && slot >= 0 && slot < block.length, "a child that is removed is in its index");
    block.ids.copyWithin(slot, slot + 1, block.length--);
    if (slot === 0 && block.length > 0) this.#firstCzxids[index] = this.#firstCzxidOf(block);
    if (block.length > HALF_BLOCK) return;
    if (block.length === 0) this.#removeBlock(index);
    else this.#mergeWithNext(index);
    this.#mergeWithNext(index - 1);
  }

  /** Call before a search, which reads the records of the stored children. It does not change `bytes`. */
  #dropRemoved(): void {
    if (this.#removedCount === 0) return;
    const first = this.#blocks[0] as Block;
    first.ids.copyWithin(0, this.#removedCount, first.length);
    first.length -= this.#removedCount;
    this.#removedCount = 0;
    this.#firstCzxids[0] = this.#firstCzxidOf(first);
  }

  #append(child: NodeId, capacity: number): void {
    const czxid = this.#memory.records.number(child, at.CZXID);
    this.highestCzxid = czxid;
    let block = this.#blocks[this.#blocks.length - 1];
    if (block === undefined || block.length === block.ids.length) {
      block = { ids: new Int32Array(capacity), length: 0 };
      this.#blocks.push(block);
      this.#firstCzxids.push(czxid);
    }
    block.ids[block.length++] = child;
  }

  /** Moves the upper half of a full block into a new block, and returns that. */
  #split(index: number): Block {
    const block = this.#blocks[index] as Block;
    const upper = { ids: new Int32Array(BLOCK_CHILDREN), length: HALF_BLOCK };
    upper.ids.set(block.ids.subarray(HALF_BLOCK));
    block.length = HALF_BLOCK;
    this.#blocks.splice(index + 1, 0, upper);
    this.#firstCzxids.splice(index + 1, 0, this.#firstCzxidOf(upper));
    return upper;
  }

  /** Merges two adjacent blocks if they fit into half a block. */
  #mergeWithNext(index: number): void {
    if (index < 0 || index + 1 >= this.#blocks.length) return;
    const block = this.#blocks[index] as Block;
    const next = this.#blocks[index + 1] as Block;
    if (block.length + next.length > HALF_BLOCK) return;
    block.ids.set(next.ids.subarray(0, next.length), block.length);
    block.length += next.length;
    this.#removeBlock(index + 1);
  }

  #removeBlock(index: number): void {
    this.#blocks.splice(index, 1);
    this.#firstCzxids.splice(index, 1);
  }

  #firstCzxidOf(block: Block): number {
    return this.#memory.records.number(block.ids[0] as NodeId, at.CZXID);
  }

  /** Returns the index of the last block whose first child is not after `key`, or 0 if there is none. */
  #blockOf(key: ChildKey): number {
    let low = 0;
    for (let high = this.#blocks.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      const order =
        (this.#firstCzxids[middle] as number) - key.czxid ||
        compare(this.#memory, (this.#blocks[middle] as Block).ids[0] as NodeId, key);
      if (order <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Returns the slot of the block's first child after `key`, or the block's length. */
  #slotAfter({ ids, length }: Block, key: ChildKey): number {
    let low = 0;
    for (let high = length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compare(this.#memory, ids[middle] as NodeId, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Iterates over {@link SortedChildren}. */
export class ChildIterator {
  readonly #blocks: readonly Block[];
  #index: number;
  #slot: number;

  constructor(blocks: readonly Block[], index: number, slot: number) {
    this.#blocks = blocks;
    const isPastBlock = slot === blocks[index]?.length;
    this.#index = isPastBlock ? index + 1 : index;
    this.#slot = isPastBlock ? 0 : slot;
  }

  /** The current child, or NONE at the end. */
  get child(): NodeId {
    return this.#index < this.#blocks.length ? ((this.#blocks[this.#index] as Block).ids[this.#slot] as NodeId) : NONE;
  }

  /** Moves to the next child. The iterator must not be at the end. */
  advance(): void {
    this.#slot++;
    if (this.#slot < (this.#blocks[this.#index] as Block).length) return;
    this.#index++;
    this.#slot = 0;
  }
}

/** Whether the children are already in order, as they usually are. Checking is several times faster than sorting them. */
function hasRisingCzxids({ records }: NodeMemory, children: readonly NodeId[]): boolean {
  let previous = Number.NEGATIVE_INFINITY;
  for (let i = 0; i < children.length; i++) {
    const czxid = records.number(children[i] as NodeId, at.CZXID);
    if (czxid <= previous) return false;
    previous = czxid;
  }
  return true;
}

function insertAt(block: Block, slot: number, child: NodeId): void {
  block.ids.copyWithin(slot + 1, slot, block.length++);
  block.ids[slot] = child;
}

/** Returns a child's key. It refers to the child's name in the slab, so it is valid until the next change. */
function keyOf(memory: NodeMemory, child: NodeId): ChildKey {
  const length = memory.locate(child);
  const { slab, records } = memory;
  return { czxid: records.number(child, at.CZXID), bytes: slab.memory.bytes, start: slab.at, end: slab.at + length };
}

/** Negative if `child` is before `key`, zero if it has that key, and positive if it is after it. */
function compare(memory: NodeMemory, child: NodeId, key: ChildKey): number {
  const byCzxid = memory.records.number(child, at.CZXID) - key.czxid;
  if (byCzxid !== 0) return byCzxid < 0 ? -1 : 1;
  const { bytes, start, end } = key;
  const length = memory.locate(child);
  const name = memory.slab.memory.bytes;
  const nameAt = memory.slab.at;
  const commonLength = Math.min(length, end - start);
  for (let i = 0; i < commonLength; i++) {
    const difference = (name[nameAt + i] as number) - (bytes[start + i] as number);
    if (difference !== 0) return difference;
  }
  return length - (end - start);
}
