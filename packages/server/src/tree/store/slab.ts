import { invariant, markFreed } from "@vivarium/core/base";
import { BufferPool, pooledSize } from "@vivarium/core/jute";
import { SlotPool } from "./slot-pool.ts";

/** The size in bytes of the largest value that is stored in a shared chunk. */
export const MAX_SLOT_BYTES = 4096;
/** Larger chunks would not fit into the gaps that closed connections leave in the allocator's memory. */
const CHUNK_BYTES = 64 << 10;
/** The maximum total size of the buffers kept for reuse. */
const SPARE_BYTES = 16 << 20;
const FIRST_SLOTS = 8;

/** A byte array and a DataView of the same memory. */
interface Memory {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

const EMPTY = memoryOf(new Uint8Array(0));

class SizeClass extends SlotPool {
  readonly slotBytes: number;
  readonly chunks: Memory[] = [];
  readonly #spare: BufferPool;

  constructor(slotBytes: number, spare: BufferPool) {
    super({ slotBytes, shift: 31 - Math.clz32(CHUNK_BYTES / slotBytes), firstSlots: FIRST_SLOTS });
    this.slotBytes = slotBytes;
    this.#spare = spare;
  }

  protected makeChunk(number: number, slots: number): void {
    const memory = memoryOf(this.#spare.acquire(this.slotBytes * slots));
    memory.bytes.set((this.chunks[number] ?? EMPTY).bytes);
    this.chunks[number] = memory;
  }

  protected dropChunk(number: number): void {
    this.#spare.release((this.chunks[number] as Memory).bytes);
    this.chunks[number] = EMPTY;
  }

  protected nextFree(slot: number): number {
    return this.#viewOf(slot).getInt32(this.offset(slot));
  }

  protected setNextFree(slot: number, next: number): void {
    const { bytes, view } = this.chunks[slot >>> this.shift] as Memory;
    const at = this.offset(slot);
    markFreed(bytes, at, at + this.slotBytes);
    view.setInt32(at, next);
  }

  offset(slot: number): number {
    return (slot & this.mask) * this.slotBytes;
  }

  #viewOf(slot: number): DataView {
    return (this.chunks[slot >>> this.shift] as Memory).view;
  }
}

/**
 * A slab allocator for byte strings outside the garbage-collected heap. Each size class has equal-sized slots in chunks
 * of 32 to 64 KiB, managed by a {@link SlotPool}. The length determines the class, so a value is identified by
 * an integer pointer and its length. The caller must keep both.
 *
 * There are eight classes per doubling, so at most an eighth of a slot is wasted. Larger values get separate arrays.
 */
export class Slab {
  /** The most recently located value starts at offset `at` of this memory. Do not use it after the value is freed. */
  memory: Memory = EMPTY;
  at = 0;
  /** Freed chunks and large values, kept for reuse. */
  readonly #spare = new BufferPool(SPARE_BYTES);
  readonly #classes: SizeClass[] = sizeClasses(this.#spare);
  readonly #large: (Memory | undefined)[] = [];
  readonly #freeLarge: number[] = [];
  #largeBytes = 0;

  /** Allocates uninitialized space for a value of this length, and returns its pointer. */
  allocate(length: number): number {
    if (length === 0) return 0;
    if (length > MAX_SLOT_BYTES) return this.#addLarge(memoryOf(this.#spare.acquire(length)));
    return (this.#classes[classIndex(length)] as SizeClass).allocate();
  }

  /** Whether the space allocated for `length` bytes can be reused for a value of `other` bytes. */
  fits(length: number, other: number): boolean {
    if (length === other) return true;
    if (length === 0 || other === 0) return false;
    if (length > MAX_SLOT_BYTES) return pooledSize(length) === pooledSize(other);
    return other <= MAX_SLOT_BYTES && classIndex(length) === classIndex(other);
  }

  free(pointer: number, length: number): void {
    if (length === 0) return;
    if (length > MAX_SLOT_BYTES) {
      const value = this.#large[pointer];
      invariant(value !== undefined, "a large value is freed once");
      const { bytes } = value;
      this.#large[pointer] = undefined;
      this.#freeLarge.push(pointer);
      this.#largeBytes -= bytes.length;
      this.#spare.release(bytes);
    } else {
      (this.#classes[classIndex(length)] as SizeClass).free(pointer);
    }
  }

  /** Points {@link memory} and {@link at} to a value, until the next call. */
  locate(pointer: number, length: number): void {
    if (length === 0 || length > MAX_SLOT_BYTES) {
      this.memory = length === 0 ? EMPTY : (this.#large[pointer] as Memory);
      this.at = 0;
    } else {
      const sizeClass = this.#classes[classIndex(length)] as SizeClass;
      this.memory = sizeClass.chunks[pointer >>> sizeClass.shift] as Memory;
      this.at = sizeClass.offset(pointer);
    }
  }

  /** The allocated bytes, including free slots. */
  get bytes(): number {
    return this.#classes.reduce((sum, sizeClass) => sum + sizeClass.bytes, this.#largeBytes + this.#spare.bytes);
  }

  #addLarge(value: Memory): number {
    const pointer = this.#freeLarge.pop() ?? this.#large.length;
    this.#large[pointer] = value;
    this.#largeBytes += value.bytes.length;
    return pointer;
  }
}

function memoryOf(bytes: Uint8Array): Memory {
  return { bytes, view: new DataView(bytes.buffer) };
}

/** Up to this size, {@link copyWords} is faster than jute's copyBytes. */
export const WORDS_MAX_BYTES = 256;

/**
 * Copies between views, four bytes at a time. Use it for short lengths, where creating a subarray costs more than the
 * copy.
 */
export function copyWords(from: DataView, start: number, length: number, target: DataView, at: number): void {
  let i = 0;
  for (; i + 4 <= length; i += 4) target.setInt32(at + i, from.getInt32(start + i, true), true);
  for (; i < length; i++) target.setUint8(at + i, from.getUint8(start + i));
}

// Returns the size class for a length. Sizes grow in steps of 8 up to 64, then in eight steps per doubling.
function classIndex(length: number): number {
  if (length <= 64) return (length - 1) >> 3;
  const doubling = 31 - Math.clz32(length - 1);
  return (doubling - 5) * 8 + (((length - 1) >> (doubling - 3)) & 7);
}

function sizeClasses(spare: BufferPool): SizeClass[] {
  const classes: SizeClass[] = [];
  for (let size = 8; size <= 64; size += 8) classes.push(new SizeClass(size, spare));
  for (let base = 64; base < MAX_SLOT_BYTES; base *= 2) {
    for (let step = 1; step <= 8; step++) classes.push(new SizeClass(base + (step * base) / 8, spare));
  }
  return classes;
}
