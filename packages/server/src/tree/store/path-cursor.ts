import { copyBytes, type Writer } from "@vivarium/core/jute";
import { NONE, type NodeId, type NodeStore } from "./node-store.ts";

/**
 * Holds the encoded path of one node after another, while the tree does not change. Moving to a sibling copies only its
 * name, so a series of siblings visits their ancestors once.
 */
export class PathCursor {
  /** The current path is `bytes[0, length)`. */
  bytes = new Uint8Array(0);
  length = 0;
  readonly #nodes: NodeStore;
  #parent = NONE;
  #nameAt = 0;

  constructor(nodes: NodeStore) {
    this.#nodes = nodes;
  }

  /** @param node any node but the root */
  moveTo(node: NodeId): void {
    const nodes = this.#nodes;
    const parent = nodes.parent(node);
    const isSibling = parent === this.#parent;
    if (!isSibling) this.#nameAt = nodes.pathLength(parent) + 1;
    this.#parent = parent;
    this.length = this.#nameAt + nodes.nameLength(node);
    const fits = this.length <= this.bytes.length;
    if (!fits) this.bytes = new Uint8Array(2 * this.length);
    if (isSibling && fits) nodes.copyName(node, this.bytes, this.#nameAt);
    else nodes.copyPath(node, this.bytes, 0);
  }

  startsWith(prefix: Uint8Array): boolean {
    if (prefix.length > this.length) return false;
    for (let i = 0; i < prefix.length; i++) if (prefix[i] !== this.bytes[i]) return false;
    return true;
  }

  /** Appends the path as a jute string. */
  write(writer: Writer): void {
    writer.int(this.length);
    const at = writer.claim(this.length);
    copyBytes(this.bytes, 0, this.length, writer.bytes, at);
  }
}
