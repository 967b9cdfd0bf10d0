import { invariant } from "@vivarium/core/base";
import { type BorrowedBytes, ProtocolError } from "@vivarium/core/jute";

const SEGMENTS = 256;
const FIRST_SLOTS = 8;
/** The shared placeholder for empty tables. It is never written to. */
const NO_SLOTS = new Int32Array(2);
const NOT_FOUND = -1;
const INITIAL_STATE = 0x811c9dc5;

/** Verifies that a node with a matching hash has the requested path. */
export interface PathMatcher {
  isAt(id: number, bytes: BorrowedBytes, start: number, end: number): boolean;
  /** Whether two nodes have the same path. */
  hasSamePath(id: number, other: number): boolean;
}

/** The maximum number of deferred inserts. */
const MAX_DEFERRED = 64 * 1024;
const FIRST_WAITING = 256;
const MAX_DEFERRED_REMOVALS = 128;
/** The number of slots that are prefetched together. A CPU core can wait for about this many cache misses at once. */
const PREFETCH_BATCH = 32;
const CACHE_LINE_INTS = 16;
/** An index of up to this size stays in the CPU cache. */
const CACHED_BYTES = 1 << 20;

/**
 * A hash index from path to node ID. The top byte of the hash selects one of 256 open-addressing tables. Each table
 * doubles independently when it is three quarters full, so no insert moves more than 1/256 of the entries.
 *
 * Inserts of new nodes can be deferred and batched, and removals always are. Each is a CPU cache miss, and a tight loop
 * lets several misses overlap.
 *
 * A slot is two ints: the hash, and the node ID + 1 (0 means empty). Deletion uses linear probing with backward shift,
 * so there are no tombstones and lookups do not degrade over time.
 */
export class PathIndex {
  readonly #matcher: PathMatcher;
  /** The state of the hash before the first byte of a path. */
  readonly emptyPath: number;
  readonly #segments: Int32Array[] = new Array(SEGMENTS).fill(NO_SLOTS);
  readonly #counts = new Int32Array(SEGMENTS);
  /** The hash and ID of each deferred insert. */
  #waiting = new Int32Array(0);
  #deferredCount = 0;
  /** The hash and ID of each deferred removal. Inserts and removals are never deferred at the same time. */
  readonly #removals = new Int32Array(2 * MAX_DEFERRED_REMOVALS);
  #removalCount = 0;
  /** The hashes whose slots are prefetched next. */
  readonly #upcoming = new Int32Array(PREFETCH_BATCH);
  #upcomingCount = 0;

  /** @param seed any integer; a secret seed prevents hash flooding with chosen paths */
  constructor(matcher: PathMatcher, seed = 0) {
    this.#matcher = matcher;
    this.emptyPath = INITIAL_STATE ^ seed;
  }

  /** The hash state after the path `bytes[start, end)`. */
  stateOf(bytes: BorrowedBytes, start: number, end: number): number {
    return extendHash(this.emptyPath, bytes, start, end);
  }

  /** The node whose path is `bytes[start, end)`, or -1. Pass the path's hash state if it is already known. */
  find(bytes: BorrowedBytes, start: number, end: number, state = this.stateOf(bytes, start, end)): number {
    if (this.#deferredCount > 0) this.flushDeferred();
    if (this.#removalCount > 0) this.#flushRemovals();
    const hash = hashOf(state);
    const slots = this.#segments[hash >>> 24] as Int32Array;
    const mask = slots.length - 1;
    for (let i = (hash << 1) & mask; ; i = (i + 2) & mask) {
      const id = (slots[i + 1] as number) - 1;
      if (id === NOT_FOUND) return NOT_FOUND;
      if (slots[i] === hash && this.#matcher.isAt(id, bytes, start, end)) return id;
    }
  }

  /** Whether lookups are fast without {@link prefetch}. One table stands for all, because their sizes are similar. */
  get fitsInCache(): boolean {
    return (this.#segments[0] as Int32Array).length <= CACHED_BYTES / SEGMENTS / Int32Array.BYTES_PER_ELEMENT;
  }

  /**
   * Announces a lookup of the path with this hash state, so that its slot is in the CPU cache by then. In a large index
   * every lookup is a cache miss, and a tight loop over a batch of them lets the misses overlap.
   */
  prefetch(state: number): void {
    const upcoming = this.#upcoming;
    upcoming[this.#upcomingCount] = hashOf(state);
    if (++this.#upcomingCount < PREFETCH_BATCH) return;
    this.#upcomingCount = 0;
    for (let i = 0; i < PREFETCH_BATCH; i++) {
      const hash = upcoming[i] as number;
      const slots = this.#segments[hash >>> 24] as Int32Array;
      const mask = slots.length - 1;
      const first = (hash << 1) & mask;
      // Probing often continues into the next cache line. The result is stored only so that the compiler keeps the loads.
      upcoming[i] = (slots[first] as number) ^ (slots[(first + CACHE_LINE_INTS) & mask] as number);
    }
  }

  /** Adds a node that is not in the index. `state` is the hash state after its path. */
  insert(state: number, id: number): void {
    if (this.#removalCount > 0) this.#flushRemovals();
    if (this.#deferredCount > 0) this.flushDeferred();
    const hash = hashOf(state);
    place(this.#segmentForInsert(hash >>> 24), hash, id + 1);
  }

  /**
   * Defers an insert until the batch is full or another operation needs the index.
   * @param state the result of {@link extendHash} for the node's path
   * @throws ProtocolError if a deferred node has a duplicate path
   */
  insertLater(state: number, id: number): void {
    if (this.#removalCount > 0) this.#flushRemovals();
    if (2 * this.#deferredCount === this.#waiting.length) {
      // Grow on demand, because most trees are small.
      const grown = new Int32Array(2 * Math.max(FIRST_WAITING, 16 * this.#deferredCount));
      grown.set(this.#waiting);
      this.#waiting = grown;
    }
    this.#waiting[2 * this.#deferredCount] = hashOf(state);
    this.#waiting[2 * this.#deferredCount + 1] = id;
    if (++this.#deferredCount === MAX_DEFERRED) this.flushDeferred();
  }

  flushDeferred(): void {
    const waiting = this.#waiting;
    const order = this.#waitingBySegment();
    this.#deferredCount = 0;
    for (let i = 0; i < order.length; i++) {
      const at = 2 * (order[i] as number);
      this.#insertUnique(waiting[at] as number, waiting[at + 1] as number);
    }
  }

  /**
   * Orders the deferred inserts by segment (a counting sort), so that each segment stays in the CPU cache while it is
   * filled.
   */
  #waitingBySegment(): Int32Array {
    const waiting = this.#waiting;
    const count = this.#deferredCount;
    const next = new Int32Array(SEGMENTS + 1);
    for (let i = 0; i < count; i++) {
      const after = ((waiting[2 * i] as number) >>> 24) + 1;
      next[after] = (next[after] as number) + 1;
    }
    for (let segment = 1; segment < SEGMENTS; segment++) {
      next[segment] = (next[segment] as number) + (next[segment - 1] as number);
    }
    const order = new Int32Array(count);
    for (let i = 0; i < count; i++) {
      const segment = (waiting[2 * i] as number) >>> 24;
      const position = next[segment] as number;
      next[segment] = position + 1;
      order[position] = i;
    }
    return order;
  }

  #insertUnique(hash: number, id: number): void {
    const slots = this.#segmentForInsert(hash >>> 24);
    const mask = slots.length - 1;
    let i = (hash << 1) & mask;
    for (; slots[i + 1] !== 0; i = (i + 2) & mask) {
      if (slots[i] !== hash || !this.#matcher.hasSamePath((slots[i + 1] as number) - 1, id)) continue;
      throw new ProtocolError("two nodes of one path: the file is damaged");
    }
    slots[i] = hash;
    slots[i + 1] = id + 1;
  }

  /** Sizes the tables for `nodes` entries in advance, to avoid repeated doubling. */
  reserve(nodes: number): void {
    const perSegment = nodes / SEGMENTS;
    if (perSegment < FIRST_SLOTS) return;
    const slots = 2 ** Math.ceil(Math.log2((4 / 3) * perSegment));
    for (let segment = 0; segment < SEGMENTS; segment++) {
      let table = this.#segments[segment] as Int32Array;
      if (table.length < 2 * slots) table = resized(table, slots);
      this.#segments[segment] = table;
    }
  }

  /** Counts one more entry in a segment, grows the segment if necessary, and returns it. */
  #segmentForInsert(segment: number): Int32Array {
    const slots = this.#segments[segment] as Int32Array;
    const count = (this.#counts[segment] as number) + 1;
    this.#counts[segment] = count;
    // The table has length / 2 slots, and may be up to three quarters full.
    if (8 * count <= 3 * slots.length) return slots;
    const larger = resized(slots, slots === NO_SLOTS ? FIRST_SLOTS : slots.length);
    this.#segments[segment] = larger;
    return larger;
  }

  /** Removes a node, which must be in the index. */
  remove(bytes: BorrowedBytes, start: number, end: number, id: number): void {
    if (this.#deferredCount > 0) this.flushDeferred();
    this.#removals[2 * this.#removalCount] = hashOf(this.stateOf(bytes, start, end));
    this.#removals[2 * this.#removalCount + 1] = id;
    if (++this.#removalCount === MAX_DEFERRED_REMOVALS) this.#flushRemovals();
  }

  #flushRemovals(): void {
    const removals = this.#removals;
    const end = 2 * this.#removalCount;
    this.#removalCount = 0;
    // This loop loads the slots into the CPU cache. No iteration depends on another, so the cache misses overlap.
    for (let i = 0; i < end; i += 2) {
      const hash = removals[i] as number;
      const slots = this.#segments[hash >>> 24] as Int32Array;
      invariant(slots[((hash << 1) & (slots.length - 1)) + 1] !== 0, "a node that is removed is in the index of paths");
    }
    for (let i = 0; i < end; i += 2) this.#removeNow(removals[i] as number, removals[i + 1] as number);
  }

  #removeNow(hash: number, id: number): void {
    const slots = this.#segments[hash >>> 24] as Int32Array;
    const mask = slots.length - 1;
    let hole = (hash << 1) & mask;
    for (; slots[hole + 1] !== id + 1; hole = (hole + 2) & mask) {
      invariant(slots[hole + 1] !== 0, "a node that is removed is in the index of paths");
    }
    for (let i = (hole + 2) & mask; slots[i + 1] !== 0; i = (i + 2) & mask) {
      const idealSlot = ((slots[i] as number) << 1) & mask;
      // An entry may fill the hole unless its ideal slot (the one that its hash selects) is after the hole.
      if (((i - idealSlot) & mask) < ((i - hole) & mask)) continue;
      slots[hole] = slots[i] as number;
      slots[hole + 1] = slots[i + 1] as number;
      hole = i;
    }
    slots[hole + 1] = 0;
    const count = (this.#counts[hash >>> 24] as number) - 1;
    this.#counts[hash >>> 24] = count;
    // Halve a table that is less than one eighth full, which leaves it far below the threshold for doubling.
    if (16 * count >= slots.length || slots.length === 2 * FIRST_SLOTS) return;
    this.#segments[hash >>> 24] = resized(slots, slots.length / 4);
  }

  /** The allocated bytes, including empty slots. */
  get bytes(): number {
    this.#flushRemovals();
    return this.#segments.reduce((sum, slots) => sum + (slots === NO_SLOTS ? 0 : slots.byteLength), 0);
  }
}

function place(slots: Int32Array, hash: number, idPlusOne: number): void {
  const mask = slots.length - 1;
  let i = (hash << 1) & mask;
  while (slots[i + 1] !== 0) i = (i + 2) & mask;
  slots[i] = hash;
  slots[i + 1] = idPlusOne;
}

function resized(slots: Int32Array, slotCount: number): Int32Array {
  const larger = new Int32Array(2 * slotCount);
  for (let i = 0; i < slots.length; i += 2) {
    if (slots[i + 1] !== 0) place(larger, slots[i] as number, slots[i + 1] as number);
  }
  return larger;
}

/**
 * Extends a hash state with more bytes of a path. The shift lets the upper bits affect the lower ones. Without it, as in
 * FNV-1a, collisions would depend only on the lowest byte of the seed, which an attacker can guess.
 */
export function extendHash(state: number, bytes: BorrowedBytes, start: number, end: number): number {
  let hash = state;
  for (let i = start; i < end; i++) {
    hash = Math.imul(hash ^ (bytes[i] as number), 0x85ebca6b);
    hash ^= hash >>> 15;
  }
  return hash;
}

// The Murmur3 finalizer, which makes both the high and the low bits depend on every byte.
function hashOf(state: number): number {
  let hash = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
