import { crc32OfView } from "../digest/crc32.ts";
import { NONE, type NodeId } from "./node-memory.ts";
import { copyWords } from "./slab.ts";

/**
 * Remembers one parent and its path, so that a comparison can replace a lookup, and only the name of a child has to be
 * hashed and checksummed. Siblings are consecutive in a snapshot and often in the log. The owner must set `id` to NONE
 * when the node is removed.
 */
export class PathCache {
  id: NodeId = NONE;
  /** The state of the index's hash, and the signed checksum, after the path. */
  hashState = 0;
  crc = 0;
  #path = new DataView(new ArrayBuffer(256));
  #length = 0;

  isAt(view: DataView, start: number, end: number): boolean {
    const length = end - start;
    if (this.id === NONE || length !== this.#length) return false;
    const path = this.#path;
    let i = 0;
    for (; i + 4 <= length; i += 4) if (view.getInt32(start + i, true) !== path.getInt32(i, true)) return false;
    for (; i < length; i++) if (view.getUint8(start + i) !== path.getUint8(i)) return false;
    return true;
  }

  set(id: NodeId, hashState: number, view: DataView, start: number, end: number): void {
    const length = end - start;
    if (length > this.#path.byteLength) this.#path = new DataView(new ArrayBuffer(2 * length));
    copyWords(view, start, length, this.#path, 0);
    this.#length = length;
    this.id = id;
    this.hashState = hashState;
    this.crc = crc32OfView(view, start, end, 0);
  }
}
