import { copyBytes } from "@vivarium/core/jute";
import { crc32OfView } from "../digest/crc32.ts";
import { NONE, type NodeId, type NodeMemory } from "../store/node-memory.ts";
import type { NodeParts } from "../store/node-parts.ts";
import * as at from "../store/node-record.ts";
import { PathCache } from "../store/path-cache.ts";
import { copyWords, WORDS_MAX_BYTES } from "../store/slab.ts";

/** The limits of a batch. They keep it in the CPU cache, and its sums within 32 bits. */
export const MAX_BATCH_NODES = 512;
const MAX_BATCH_BYTES = 1 << 20;

/** The location of a node's path and data in a snapshot or a log entry. */
export interface EncodedNode {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly pathAt: number;
  readonly pathEnd: number;
  readonly dataAt: number;
  /** -1 for null. */
  readonly dataLength: number;
}

/**
 * Stores consecutive new children of one parent, and attaches them to it together. The parent's list of children and
 * the totals of its ancestors are then updated once per batch instead of once per node.
 *
 * Until {@link flush}, the new nodes can be read by ID, but the parent and the totals do not include them. So it is
 * only for a tree that is still being loaded.
 */
export class SiblingBatch {
  /** Set it with {@link setParent}. */
  readonly parent = new PathCache();
  readonly #parts: NodeParts;
  readonly #memory: NodeMemory;
  readonly #onAttached: (first: NodeId) => void;
  readonly #chain = { first: NONE, last: NONE, count: 0, nameBytes: 0, dataBytes: 0 };
  #parentPathBytes = 0;

  /** @param onAttached called after each flush with the first new node; the others are the siblings after it */
  constructor(parts: NodeParts, onAttached: (first: NodeId) => void) {
    this.#parts = parts;
    this.#memory = parts.memory;
    this.#onAttached = onAttached;
  }

  /** Starts a batch for the parent whose path is `view[start, end)`. `hashState` is the index's state after that path. */
  setParent(id: NodeId, hashState: number, view: DataView, start: number, end: number): void {
    this.flush();
    this.parent.set(id, hashState, view, start, end);
    this.#parentPathBytes = end - start;
  }

  /** Stores a node's name and data. The caller sets its Stat and digest, and adds it to the path index. */
  add({ bytes, view, pathEnd, dataAt, dataLength }: EncodedNode, nameStart: number): NodeId {
    const { records, slab } = this.#memory;
    const chain = this.#chain;
    const nameBytes = pathEnd - nameStart;
    const dataBytes = Math.max(0, dataLength);
    const size = nameBytes + dataBytes;
    if (chain.count === MAX_BATCH_NODES || chain.nameBytes + chain.dataBytes + size > MAX_BATCH_BYTES) this.flush();
    const cell = slab.allocate(size);
    slab.locate(cell, size);
    const { memory: slot, at: slotAt } = slab;
    copyWords(view, nameStart, nameBytes, slot.view, slotAt);
    if (dataBytes > WORDS_MAX_BYTES) copyBytes(bytes, dataAt, dataBytes, slot.bytes, slotAt + nameBytes);
    else copyWords(view, dataAt, dataBytes, slot.view, slotAt + nameBytes);
    const id = records.allocate();
    const record = records.chunk(id);
    const r = records.start(id);
    record[r + at.EXTRA] = at.NO_EXTRA;
    record[r + at.CELL] = cell;
    record[r + at.NAME_LENGTH] = nameBytes;
    record[r + at.DATA_LENGTH] = dataLength;
    record[r + at.PARENT] = this.parent.id;
    record[r + at.NEXT_SIBLING] = NONE;
    record[r + at.PREV_SIBLING] = chain.last;
    record[r + at.DIGEST] = 0;
    if (chain.count === 0) chain.first = id;
    else records.setInt(chain.last, at.NEXT_SIBLING, id);
    chain.last = id;
    chain.count++;
    chain.nameBytes += nameBytes;
    chain.dataBytes += dataBytes;
    return id;
  }

  /** Returns the signed checksum of the path and data of a child of the parent, or 0 if digests are disabled. */
  prefixCrc({ bytes, view, pathEnd, dataAt, dataLength }: EncodedNode, nameStart: number): number {
    const { digests } = this.#parts;
    if (!digests.isEnabled) return 0;
    const pathCrc = crc32OfView(view, nameStart - 1, pathEnd, this.parent.crc);
    if (dataLength > WORDS_MAX_BYTES) return digests.crc32(bytes, dataAt, dataAt + dataLength, pathCrc >>> 0) | 0;
    return dataLength > 0 ? crc32OfView(view, dataAt, dataAt + dataLength, pathCrc) : pathCrc;
  }

  /** Attaches the stored nodes to their parent. */
  flush(): void {
    const chain = this.#chain;
    if (chain.count === 0) return;
    this.#parts.links.attachChain(this.parent.id, chain);
    this.#memory.pathBytes += chain.count * (this.#parentPathBytes + 1) + chain.nameBytes;
    chain.count = 0;
    chain.nameBytes = 0;
    chain.dataBytes = 0;
    this.#onAttached(chain.first);
  }
}
