/** Seeded random mutations of byte arrays. */
import type { SeededRandom } from "@vivarium/core/runtime";

/** One kind of malformed input. "hangs" marks incomplete input, for which the server keeps waiting. */
export type MalformedInputKind = readonly [name: string, make: (random: SeededRandom) => Uint8Array, hangs?: "hangs"];

export const pick = <T>(random: SeededRandom, items: readonly T[]): T => items[random.int(items.length)] as T;
export const join = (...parts: Uint8Array[]) => new Uint8Array(Buffer.concat(parts));

/** Returns a copy with one to four random bit flips. */
export function flipBits(random: SeededRandom, payload: Uint8Array): Uint8Array {
  const copy = payload.slice();
  for (let flips = 1 + random.int(4); flips > 0 && copy.length > 0; flips--) {
    const at = random.int(copy.length);
    copy[at] = (copy[at] as number) ^ (1 << random.int(8));
  }
  return copy;
}

export const truncated = (random: SeededRandom, payload: Uint8Array) =>
  payload.slice(0, random.int(payload.length || 1));
export const extended = (random: SeededRandom, payload: Uint8Array) => join(payload, random.bytes(1 + random.int(50)));
