/**
 * Bytes that may be read during the current call, but not kept. At run time they are always a `Uint8Array`.
 *
 * They are not assignable to `Uint8Array`, so keeping them in one does not compile; `copyOf` returns bytes that may be
 * kept. A `Uint8Array` is assignable to this type, so a function that only reads its argument should accept it.
 * `buffer` and `slice` are left out, because both can expose the same memory as a `Uint8Array`.
 */
export interface BorrowedBytes {
  readonly length: number;
  readonly [index: number]: number;
  includes(byte: number): boolean;
  subarray(start?: number, end?: number): BorrowedBytes;
}
