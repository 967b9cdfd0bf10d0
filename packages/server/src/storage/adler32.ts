const MODULUS = 65521;
/** The largest multiple of eight bytes after which the second sum still fits in an unsigned 32-bit integer. */
const BYTES_PER_REDUCTION = 5552;

export const ADLER32_START = 1;

/**
 * Continues the Adler-32 checksum (RFC 1950) `adler` over bytes[start, end). ZooKeeper uses it for logs and snapshots.
 *
 * The loop is unrolled, which makes it about 70% faster. `node:zlib` exposes Adler-32 only as the trailer of a deflate
 * stream, which is slower still and cannot continue a checksum.
 *
 * @returns an unsigned 32-bit integer
 */
export function adler32(bytes: Uint8Array, start = 0, end = bytes.length, adler = ADLER32_START): number {
  let a = adler & 0xffff;
  let b = adler >>> 16;
  let i = start;
  while (i < end) {
    const blockEnd = Math.min(i + BYTES_PER_REDUCTION, end);
    const eightsEnd = blockEnd - ((blockEnd - i) & 7);
    for (; i < eightsEnd; i += 8) {
      a = (a + (bytes[i] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 1] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 2] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 3] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 4] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 5] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 6] as number)) | 0;
      b = (b + a) | 0;
      a = (a + (bytes[i + 7] as number)) | 0;
      b = (b + a) | 0;
    }
    for (; i < blockEnd; i++) {
      a = (a + (bytes[i] as number)) | 0;
      b = (b + a) | 0;
    }
    a = (a >>> 0) % MODULUS;
    b = (b >>> 0) % MODULUS;
  }
  return ((b << 16) | a) >>> 0;
}
