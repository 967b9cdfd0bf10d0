import { hash as digestOf } from "node:crypto";
import { yieldToEventLoop } from "@vivarium/core/runtime";

/** The ID byte of RFC 7292, appendix B.3. */
export const Purpose = { encryption: 1, iv: 2, mac: 3 } as const;

/** The number of iterations between yields: about a millisecond. */
const ITERATIONS_PER_YIELD = 1000;

export interface KeyRequest {
  readonly hash: string;
  readonly password: string;
  readonly salt: Uint8Array;
  readonly iterations: number;
  readonly purpose: (typeof Purpose)[keyof typeof Purpose];
  readonly size: number;
}

/**
 * The PKCS#12 key derivation function (RFC 7292, appendix B). It can take 100,000 hash iterations, so it yields to the
 * event loop periodically.
 */
export async function pkcs12Key({ hash, password, salt, iterations, purpose, size }: KeyRequest): Promise<Buffer> {
  const blockBytes = /512|384/.test(hash) ? 128 : 64;
  const secret = Buffer.from(`${password}\0`, "utf16le").swap16();
  const input = Buffer.concat([repeatToBlockSize(salt, blockBytes), repeatToBlockSize(secret, blockBytes)]);
  const digests: Buffer[] = [];
  for (let length = 0; length < size; length += (digests.at(-1) as Buffer).length) {
    let digest = digestOf(hash, Buffer.concat([Buffer.alloc(blockBytes, purpose), input]), "buffer");
    for (let i = 1; i < iterations; i++) {
      digest = digestOf(hash, digest, "buffer");
      if (i % ITERATIONS_PER_YIELD === 0) await yieldToEventLoop();
    }
    digests.push(digest);
    addToBlocks(input, repeatToBlockSize(digest, blockBytes).subarray(0, blockBytes));
  }
  return Buffer.concat(digests).subarray(0, size);
}

/** Repeats `bytes` to fill a multiple of the block size. */
function repeatToBlockSize(bytes: Uint8Array, blockBytes: number): Buffer {
  return bytes.length === 0 ? Buffer.alloc(0) : Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes);
}

/** Treats each block as a big-endian integer, and adds `addend` + 1 to it. */
function addToBlocks(blocks: Buffer, addend: Buffer): void {
  for (let end = blocks.length; end > 0; end -= addend.length) {
    let carry = 1;
    for (let i = 1; i <= addend.length; i++) {
      const sum = (blocks[end - i] as number) + (addend[addend.length - i] as number) + carry;
      blocks[end - i] = sum & 0xff;
      carry = sum >> 8;
    }
  }
}
