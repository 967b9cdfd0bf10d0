import { randomBytes, randomInt } from "node:crypto";
import type { Random } from "./random.ts";

/** Random bytes are fetched in batches of this size, because each call costs about 20 µs regardless of its size. */
const POOL_BYTES = 4096;

/** Cryptographically secure randomness from node:crypto. */
export class NodeRandom implements Random {
  #pool: Uint8Array = new Uint8Array(0);
  #used = 0;

  bytes(size: number): Uint8Array {
    if (size > POOL_BYTES) return new Uint8Array(randomBytes(size));
    if (this.#used + size > this.#pool.length) {
      this.#pool = new Uint8Array(randomBytes(POOL_BYTES));
      this.#used = 0;
    }
    const drawn = this.#pool.subarray(this.#used, this.#used + size);
    const bytes = drawn.slice();
    // Erase the returned bytes from the pool.
    drawn.fill(0);
    this.#used += size;
    return bytes;
  }

  int(below: number): number {
    return randomInt(below);
  }
}
