import type { BorrowedBytes } from "./borrowed-bytes.ts";

/**
 * Returns a copy of `bytes[start, end)`. `bytes.slice` is not enough, because on a Node.js Buffer it returns a view.
 */
export function copyOf(bytes: BorrowedBytes, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start);
  copy.set(bytes.subarray(start, end));
  return copy;
}

/**
 * The largest length that is copied with a loop. Up to this length, a loop is faster than `set`, which needs a
 * subarray.
 */
const LOOP_BYTES = 48;

/** Copies `length` bytes from offset `start` of `from` to offset `at` of `target`. */
export function copyBytes(from: BorrowedBytes, start: number, length: number, target: Uint8Array, at: number): void {
  if (length > LOOP_BYTES) {
    target.set(length === from.length ? from : from.subarray(start, start + length), at);
    return;
  }
  for (let i = 0; i < length; i++) target[at + i] = from[start + i] as number;
}
