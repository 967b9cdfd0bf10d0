/**
 * Caches the parent of the most recently loaded node. Siblings are consecutive in a snapshot, so a path comparison
 * usually replaces a lookup.
 */
import { NONE, type NodeId } from "./node-memory.ts";

export class LastParent {
  id: NodeId = NONE;
  /** The hash state and the checksum after the parent's path. */
  hashState = 0;
  crc = 0;
  /** Whether its children are excluded from the tree digest. */
  hasUndigested = false;
  #path = new Uint8Array(256);
  #length = 0;

  isAt(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.id === NONE || end - start !== this.#length) return false;
    const path = this.#path;
    for (let i = start, j = 0; i < end; i++, j++) if (bytes[i] !== path[j]) return false;
    return true;
  }

  become(id: NodeId, bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    if (length > this.#path.length) this.#path = new Uint8Array(2 * length);
    for (let i = 0; i < length; i++) this.#path[i] = bytes[start + i] as number;
    this.#length = length;
    this.id = id;
  }
}
