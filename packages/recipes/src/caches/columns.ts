/**
 * Stores the data of cached nodes by row number. The owner assigns rows: the next unused one, or one that was cleared.
 */
export interface Column<T> {
  get(row: number): T | undefined;
  set(row: number, value: T | undefined): void;
  clear(row: number): void;
  /** Releases spare capacity. */
  shrinkToFit(): void;
}

/** Returns a copy of a typed array with a different length. */
export function resized<Numbers extends Float64Array | BigInt64Array | Int32Array | Uint32Array>(
  numbers: Numbers,
  length: number,
): Numbers {
  const next = new (numbers.constructor as new (length: number) => Numbers)(length);
  next.set(numbers.subarray(0, length) as never);
  return next;
}

/** Stores decoded values, for caches with a codec. */
export class ValueColumn<T> implements Column<T> {
  readonly #values: (T | undefined)[] = [];

  get(row: number): T | undefined {
    return this.#values[row];
  }

  set(row: number, value: T | undefined): void {
    this.#values[row] = value;
  }

  clear(row: number): void {
    this.#values[row] = undefined;
  }

  shrinkToFit(): void {}
}

/** The factor by which a full column grows. */
export const GROWTH = 1.5;
const NO_DATA = -1;
const UNREADABLE = -2;
const INITIAL_BYTES = 4096;
const INITIAL_ROWS = 16;

/**
 * Stores raw node data contiguously in one buffer. Replaced data leaves a hole. When the buffer is full, it is
 * compacted and, if necessary, enlarged.
 */
export class ByteColumn implements Column<Buffer | null> {
  #bytes: Buffer = Buffer.alloc(INITIAL_BYTES);
  #end = 0;
  #used = 0;
  #starts = new Uint32Array(INITIAL_ROWS);
  /**
   * The size of each row in bytes. NO_DATA stands for null (which differs from empty), and UNREADABLE for undefined.
   */
  #sizes = new Int32Array(INITIAL_ROWS).fill(NO_DATA);
  #rows = 0;

  /** Returns the data of a row. The result is a copy, because compaction moves the stored bytes. */
  get(row: number): Buffer | null | undefined {
    const start = this.#starts[row] ?? 0;
    const size = this.#sizes[row] ?? NO_DATA;
    if (size < 0) return size === UNREADABLE ? undefined : null;
    return Buffer.from(this.#bytes.subarray(start, start + size));
  }

  set(row: number, value: Buffer | null | undefined): void {
    if (row >= this.#sizes.length) this.#resize(Math.max(INITIAL_ROWS, Math.ceil(row * GROWTH)));
    this.#rows = Math.max(this.#rows, row + 1);
    this.clear(row);
    if (value === undefined) this.#sizes[row] = UNREADABLE;
    if (value === null || value === undefined) return;
    if (this.#end + value.length > this.#bytes.length) this.#reserve(value.length);
    this.#bytes.set(value, this.#end);
    this.#starts[row] = this.#end;
    this.#sizes[row] = value.length;
    this.#end += value.length;
    this.#used += value.length;
  }

  clear(row: number): void {
    this.#used -= Math.max(0, this.#sizes[row] ?? 0);
    this.#starts[row] = 0;
    this.#sizes[row] = NO_DATA;
  }

  #resize(rows: number): void {
    const before = this.#sizes.length;
    this.#starts = resized(this.#starts, rows);
    this.#sizes = resized(this.#sizes, rows);
    if (rows > before) this.#sizes.fill(NO_DATA, before);
  }

  shrinkToFit(): void {
    this.#resize(this.#rows);
    this.#compact(this.#used);
  }

  #reserve(sizeBytes: number): void {
    const needed = this.#used + sizeBytes;
    const isFull = needed * 2 > this.#bytes.length;
    this.#compact(isFull ? Math.ceil(needed * GROWTH) : this.#bytes.length);
  }

  #compact(sizeBytes: number): void {
    const next = Buffer.allocUnsafeSlow(sizeBytes);
    let end = 0;
    for (const [row, size] of this.#sizes.entries()) {
      if (size <= 0) continue;
      const start = this.#starts[row] as number;
      this.#bytes.copy(next, end, start, start + size);
      this.#starts[row] = end;
      end += size;
    }
    this.#bytes = next;
    this.#end = end;
  }
}
