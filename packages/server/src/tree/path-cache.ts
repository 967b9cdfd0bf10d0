import { NONE, type NodeId } from "./node-memory.ts";

/**
 * Remembers one node and its path, so that a comparison can replace a lookup. It pays for parents, because siblings are
 * consecutive in a snapshot and often in the log. The owner must set `id` to NONE when the node is removed.
 */
export class PathCache {
  id: NodeId = NONE;
  #path = new Uint8Array(256);
  #length = 0;

  isAt(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.id === NONE || end - start !== this.#length) return false;
    const path = this.#path;
    for (let i = start, j = 0; i < end; i++, j++) if (bytes[i] !== path[j]) return false;
    return true;
  }

  set(id: NodeId, bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    if (length > this.#path.length) this.#path = new Uint8Array(2 * length);
    for (let i = 0; i < length; i++) this.#path[i] = bytes[start + i] as number;
    this.#length = length;
    this.id = id;
  }
}
