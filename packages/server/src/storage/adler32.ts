const MODULUS = 65521;
/** The largest number of bytes after which the second sum still fits in an unsigned 32-bit integer. */
const BYTES_PER_REDUCTION = 5552;
/** The sums of up to 22 words fit in 16-bit lanes, because 255 × (1 + … + 22) < 2^16. A run has 20. */
const BYTES_PER_RUN = 80;
const LOW_BYTE_OF_LANES = 0x00ff_00ff;

export const ADLER32_START = 1;

/**
 * Continues the Adler-32 checksum (RFC 1950) `adler` over bytes[start, end). ZooKeeper uses it for logs and snapshots.
 * `node:zlib` exposes Adler-32 only as the trailer of a deflate stream, which is slower and cannot continue a checksum.
 *
 * @returns an unsigned 32-bit integer
 */
export function adler32(bytes: Uint8Array, start = 0, end = bytes.length, adler = ADLER32_START): number {
  return adler32OfView(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), start, end, adler);
}

/** Like {@link adler32}, but allocates nothing. It sums four bytes at a time, in the 16-bit lanes of two integers. */
export function adler32OfView(view: DataView, start: number, end: number, adler = ADLER32_START): number {
  let a = adler & 0xffff;
  let b = adler >>> 16;
  let i = start;
  while (i < end) {
    const blockEnd = Math.min(i + BYTES_PER_REDUCTION, end);
    while (blockEnd - i >= 16) {
      const runBytes = Math.min(BYTES_PER_RUN, (blockEnd - i) & ~15);
      // The sums of bytes 0 and 2 of each word, and of bytes 1 and 3, and the sums of those sums after each word.
      let even = 0;
      let odd = 0;
      let evenSums = 0;
      let oddSums = 0;
      // V8 does not unroll this loop, and four words per iteration take a third less time than one.
      for (const runEnd = i + runBytes; i < runEnd; i += 16) {
        const word1 = view.getInt32(i, true);
        const word2 = view.getInt32(i + 4, true);
        const word3 = view.getInt32(i + 8, true);
        const word4 = view.getInt32(i + 12, true);
        const even1 = (even + (word1 & LOW_BYTE_OF_LANES)) | 0;
        const even2 = (even1 + (word2 & LOW_BYTE_OF_LANES)) | 0;
        const even3 = (even2 + (word3 & LOW_BYTE_OF_LANES)) | 0;
        even = (even3 + (word4 & LOW_BYTE_OF_LANES)) | 0;
        const odd1 = (odd + ((word1 >>> 8) & LOW_BYTE_OF_LANES)) | 0;
        const odd2 = (odd1 + ((word2 >>> 8) & LOW_BYTE_OF_LANES)) | 0;
        const odd3 = (odd2 + ((word3 >>> 8) & LOW_BYTE_OF_LANES)) | 0;
        odd = (odd3 + ((word4 >>> 8) & LOW_BYTE_OF_LANES)) | 0;
        evenSums = (evenSums + even1 + even2 + even3 + even) | 0;
        oddSums = (oddSums + odd1 + odd2 + odd3 + odd) | 0;
      }
      // A byte counts in b once for itself and for each later byte: four times per word, less its position in its word.
      const positions = (odd & 0xffff) + 2 * (even >>> 16) + 3 * (odd >>> 16);
      b = (b + Math.imul(a, runBytes) + 4 * (addLanes(evenSums) + addLanes(oddSums)) - positions) | 0;
      a = (a + addLanes(even) + addLanes(odd)) | 0;
    }
    for (; i < blockEnd; i++) {
      a = (a + view.getUint8(i)) | 0;
      b = (b + a) | 0;
    }
    a = (a >>> 0) % MODULUS;
    b = (b >>> 0) % MODULUS;
  }
  return ((b << 16) | a) >>> 0;
}

function addLanes(lanes: number): number {
  return (lanes & 0xffff) + (lanes >>> 16);
}
