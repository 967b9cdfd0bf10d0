import { invariant } from "@vivarium/core/base";

const NO_SLOT = -1;

class SlotChunk {
  readonly number: number;
  /** The number of slots for which it has memory. */
  slots = 0;
  usedSlots = 0;
  /** The index of the first slot that has never been allocated. */
  firstUnusedIndex = 0;
  /** The head of the free list. */
  firstFree = NO_SLOT;
  nextOpen: SlotChunk | undefined = undefined;

  constructor(number: number) {
    this.number = number;
  }
}

/**
 * Allocates equal-sized slots in chunks, with a free list per chunk. A slot is identified by a small integer, which is
 * reused after `free`. Subclasses provide the memory. The first four bytes of a free slot hold the next free slot.
 *
 * The first chunk starts small and doubles until it reaches full size, so that a small tree is cheap. An empty chunk is
 * released, but one is kept while others are in use, so that alternating creates and deletes do not allocate and
 * release it each time.
 *
 * Invariant: the linked list `#open` holds exactly the chunks that are not full. A released chunk stays in the list
 * without memory, and gets new memory when it is next used.
 */
export abstract class SlotPool {
  /** A slot's chunk is `slot >>> shift`, and its index in the chunk is `slot & mask`. */
  readonly shift: number;
  readonly mask: number;
  readonly #slotBytes: number;
  readonly #firstSlots: number;
  readonly #chunks: SlotChunk[] = [];
  #open: SlotChunk | undefined = undefined;
  #keptEmpty: SlotChunk | undefined = undefined;
  #usedSlots = 0;
  #slots = 0;

  /** @param shift log2 of the number of slots per chunk */
  constructor({ slotBytes, shift, firstSlots }: { slotBytes: number; shift: number; firstSlots: number }) {
    this.#slotBytes = slotBytes;
    this.#firstSlots = firstSlots;
    this.shift = shift;
    this.mask = (1 << shift) - 1;
  }

  /** Allocates or grows a chunk's memory to hold `slots` slots, preserving its content. */
  protected abstract makeChunk(number: number, slots: number): void;
  protected abstract dropChunk(number: number): void;
  protected abstract nextFree(slot: number): number;
  /** Stores the free-list link in a freed slot. */
  protected abstract setNextFree(slot: number, next: number): void;

  /** Returns an uninitialized slot. */
  allocate(): number {
    const chunk = this.#open ?? this.#addChunk();
    if (chunk.usedSlots === chunk.slots) this.#enlarge(chunk);
    let slot = chunk.firstFree;
    if (slot === NO_SLOT) slot = (chunk.number << this.shift) + chunk.firstUnusedIndex++;
    else chunk.firstFree = this.nextFree(slot);
    chunk.usedSlots++;
    this.#usedSlots++;
    if (chunk === this.#keptEmpty) this.#keptEmpty = undefined;
    if (chunk.usedSlots > this.mask) this.#open = chunk.nextOpen;
    return slot;
  }

  free(slot: number): void {
    const chunk = this.#chunks[slot >>> this.shift];
    invariant(chunk !== undefined && chunk.usedSlots > 0, "a slot is freed once, after it was taken");
    if (chunk.usedSlots > this.mask) {
      chunk.nextOpen = this.#open;
      this.#open = chunk;
    }
    this.setNextFree(slot, chunk.firstFree);
    chunk.firstFree = slot;
    chunk.usedSlots--;
    this.#usedSlots--;
    if (chunk.usedSlots === 0) this.#emptied(chunk);
  }

  /** The allocated bytes, including free slots. */
  get bytes(): number {
    return this.#slots * this.#slotBytes;
  }

  #addChunk(): SlotChunk {
    const chunk = new SlotChunk(this.#chunks.length);
    this.#chunks.push(chunk);
    this.#open = chunk;
    return chunk;
  }

  #enlarge(chunk: SlotChunk): void {
    const full = this.mask + 1;
    const slots = chunk.number === 0 ? Math.min(full, Math.max(this.#firstSlots, 2 * chunk.slots)) : full;
    this.makeChunk(chunk.number, slots);
    this.#slots += slots - chunk.slots;
    chunk.slots = slots;
  }

  #emptied(chunk: SlotChunk): void {
    if (this.#usedSlots > 0 && this.#keptEmpty === undefined) {
      this.#keptEmpty = chunk;
      return;
    }
    this.#releaseChunk(chunk);
    if (this.#usedSlots > 0 || this.#keptEmpty === undefined) return;
    this.#releaseChunk(this.#keptEmpty);
    this.#keptEmpty = undefined;
  }

  /** Releases a chunk's memory, unless the chunk has not reached full size. */
  #releaseChunk(chunk: SlotChunk): void {
    if (chunk.slots <= this.mask) return;
    this.dropChunk(chunk.number);
    this.#slots -= chunk.slots;
    chunk.slots = 0;
    chunk.firstUnusedIndex = 0;
    chunk.firstFree = NO_SLOT;
  }
}
