/**
 * Slots of equal size in chunks, with a free list in each: a slot is named by a small integer, which is used again
 * after `free`. What the memory is made of is the subclass's business; a free slot says in its first four bytes which
 * one is free after it.
 *
 * The first chunk begins small and is replaced by larger copies until it is as large as the others, so that a small
 * tree costs little. A chunk without a taken slot is given back. One such chunk is kept while others are in use:
 * whoever creates and deletes by turns would make and drop it each time.
 *
 * Invariants: a chunk is in the list of open ones exactly while it could have another slot; one that was given back is
 * there, without memory, and gets new memory when its turn comes.
 */
import { invariant } from "@vivarium/core/base";

const NO_SLOT = -1;

class Chunk {
  readonly number: number;
  /** For how many slots it has memory. */
  slots = 0;
  taken = 0;
  /** Slots from here on were never taken. */
  fresh = 0;
  /** The first of the slots that were freed. */
  firstFree = NO_SLOT;
  nextOpen: Chunk | undefined = undefined;

  constructor(number: number) {
    this.number = number;
  }
}

export abstract class SlotPool {
  /** A slot's chunk is `slot >>> shift`, its place in there `slot & mask`. */
  readonly shift: number;
  readonly mask: number;
  readonly #slotBytes: number;
  readonly #firstSlots: number;
  readonly #chunks: Chunk[] = [];
  #open: Chunk | undefined = undefined;
  #keptEmpty: Chunk | undefined = undefined;
  #taken = 0;
  #slots = 0;

  /** @param shift so many bits count the slots of a chunk */
  constructor({ slotBytes, shift, firstSlots }: { slotBytes: number; shift: number; firstSlots: number }) {
    this.#slotBytes = slotBytes;
    this.#firstSlots = firstSlots;
    this.shift = shift;
    this.mask = (1 << shift) - 1;
  }

  /** Gives a chunk memory for so many slots; what is in the memory that it has stays in its place. */
  protected abstract makeChunk(number: number, slots: number): void;
  protected abstract dropChunk(number: number): void;
  protected abstract nextFree(slot: number): number;
  /** The slot is free; it says from now on which one is free after it. */
  protected abstract setNextFree(slot: number, next: number): void;

  /** A slot that may hold anything. */
  allocate(): number {
    const chunk = this.#open ?? this.#addChunk();
    if (chunk.taken === chunk.slots) this.#enlarge(chunk);
    let slot = chunk.firstFree;
    if (slot === NO_SLOT) slot = (chunk.number << this.shift) + chunk.fresh++;
    else chunk.firstFree = this.nextFree(slot);
    chunk.taken++;
    this.#taken++;
    if (chunk === this.#keptEmpty) this.#keptEmpty = undefined;
    if (chunk.taken > this.mask) this.#open = chunk.nextOpen;
    return slot;
  }

  free(slot: number): void {
    const chunk = this.#chunks[slot >>> this.shift];
    invariant(chunk !== undefined && chunk.taken > 0, "a slot is freed once, after it was taken");
    if (chunk.taken > this.mask) {
      chunk.nextOpen = this.#open;
      this.#open = chunk;
    }
    this.setNextFree(slot, chunk.firstFree);
    chunk.firstFree = slot;
    chunk.taken--;
    this.#taken--;
    if (chunk.taken === 0) this.#emptied(chunk);
  }

  /** Memory held, used or not. */
  get bytes(): number {
    return this.#slots * this.#slotBytes;
  }

  #addChunk(): Chunk {
    const chunk = new Chunk(this.#chunks.length);
    this.#chunks.push(chunk);
    this.#open = chunk;
    return chunk;
  }

  #enlarge(chunk: Chunk): void {
    const full = this.mask + 1;
    const slots = chunk.number === 0 ? Math.min(full, Math.max(this.#firstSlots, 2 * chunk.slots)) : full;
    this.makeChunk(chunk.number, slots);
    this.#slots += slots - chunk.slots;
    chunk.slots = slots;
  }

  #emptied(chunk: Chunk): void {
    if (this.#taken > 0 && this.#keptEmpty === undefined) {
      this.#keptEmpty = chunk;
      return;
    }
    this.#giveBack(chunk);
    if (this.#taken > 0 || this.#keptEmpty === undefined) return;
    this.#giveBack(this.#keptEmpty);
    this.#keptEmpty = undefined;
  }

  /** One that is still small is not worth it. */
  #giveBack(chunk: Chunk): void {
    if (chunk.slots <= this.mask) return;
    this.dropChunk(chunk.number);
    this.#slots -= chunk.slots;
    chunk.slots = 0;
    chunk.fresh = 0;
    chunk.firstFree = NO_SLOT;
  }
}
