import { crc32 } from "node:zlib";
import type { SnapshotNode } from "@vivarium/core/protocol";

/** A 64-bit hash of the path (`high`, `low`) and a 32-bit hash of the compared content. */
export interface Fingerprint {
  high: number;
  low: number;
  content: number;
}

export const Mark = { onlyLeft: 0, same: 1, differs: 2, reported: 3 } as const;
export type Mark = (typeof Mark)[keyof typeof Mark];

const FIELDS = 3;
const FIRST_CAPACITY = 1 << 16;

/**
 * A compact hash table of a snapshot's nodes (about 17 bytes each), so that snapshots can be compared without loading a
 * tree. The collision probability is 2^-64 for two paths, and 2^-32 for two contents of equal length.
 */
export class Fingerprints {
  #fields = new Uint32Array(FIELDS * FIRST_CAPACITY);
  /** 0 for a free slot, otherwise its Mark + 1. */
  #marks = new Uint8Array(FIRST_CAPACITY);
  #size = 0;

  add(print: Fingerprint): void {
    if (this.#size * 4 > this.#marks.length * 3) this.#grow();
    const slot = this.#slotOf(print);
    if (this.#marks[slot] === 0) this.#size++;
    this.#put(slot, print, Mark.onlyLeft);
  }

  /** Returns the slot of a path, or -1 if it is absent. */
  find(print: Fingerprint): number {
    const slot = this.#slotOf(print);
    return this.#marks[slot] === 0 ? -1 : slot;
  }

  hasContent(slot: number, content: number): boolean {
    return this.#fields[FIELDS * slot + 2] === content >>> 0;
  }

  mark(slot: number): Mark {
    return ((this.#marks[slot] as number) - 1) as Mark;
  }

  setMark(slot: number, mark: Mark): void {
    this.#marks[slot] = mark + 1;
  }

  #slotOf({ high, low }: Fingerprint): number {
    const last = this.#marks.length - 1;
    for (let slot = low & last; ; slot = (slot + 1) & last) {
      const at = FIELDS * slot;
      if (this.#marks[slot] === 0) return slot;
      if (this.#fields[at] === high >>> 0 && this.#fields[at + 1] === low >>> 0) return slot;
    }
  }

  #put(slot: number, { high, low, content }: Fingerprint, mark: Mark): void {
    this.#fields.set([high, low, content], FIELDS * slot);
    this.setMark(slot, mark);
  }

  /** Doubles the table. Called only while nodes are being added, when every mark is still `onlyLeft`. */
  #grow(): void {
    const [fields, marks] = [this.#fields, this.#marks];
    this.#fields = new Uint32Array(2 * fields.length);
    this.#marks = new Uint8Array(2 * marks.length);
    for (let slot = 0; slot < marks.length; slot++) {
      if (marks[slot] === 0) continue;
      const [high = 0, low = 0, content = 0] = fields.subarray(FIELDS * slot, FIELDS * slot + FIELDS);
      const print = { high, low, content };
      this.#put(this.#slotOf(print), print, Mark.onlyLeft);
    }
  }
}

/** Fills and returns `print`. The path is hashed with two independent functions. */
export function fingerprintOf(node: SnapshotNode, acl: number, withStat: boolean, print: Fingerprint): Fingerprint {
  const { bytes, pathAt, pathEnd, statAt, dataAt, dataLength } = node;
  let high = 0x9e3779b9;
  let low = 0x85ebca6b;
  for (let at = pathAt; at < pathEnd; at++) {
    const byte = bytes[at] as number;
    high = Math.imul(high ^ byte, 0x01000193);
    low = Math.imul(low ^ (byte + 1), 0x5bd1e995);
    low ^= low >>> 13;
  }
  print.high = high ^ (high >>> 16);
  print.low = Math.imul(low ^ (low >>> 15), 0x27d4eb2f) ^ (low >>> 11);
  // The stat is 60 bytes long, and ephemeralOwner precedes its last 8 bytes.
  const stat = withStat ? bytes.subarray(statAt, statAt + 60) : bytes.subarray(statAt + 44, statAt + 52);
  const data = bytes.subarray(dataAt, dataAt + Math.max(0, dataLength));
  print.content = crc32(stat, crc32(data, (acl + dataLength) >>> 0));
  return print;
}
