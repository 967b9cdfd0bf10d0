/** Recomputes the tree digest from the nodes, so that members can compare their trees. */
import type { NodeId } from "../store/node-memory.ts";
import type { NodeParts } from "../store/node-parts.ts";
import { NONE, ROOT } from "../store/node-store.ts";
import { TreeDigest } from "./tree-digest.ts";

/** The result of a {@link DigestScan}. Both digests describe the tree as it was when the scan began. */
export interface RecomputedDigest {
  /** Computed from the paths, data and Stats of the nodes. */
  readonly digest: bigint;
  /** The sum that the tree maintains incrementally. It equals `digest` unless memory is corrupt. */
  readonly runningDigest: bigint;
}

/** The cost of one node apart from its data, in the bytes that {@link DigestScan.advance} counts. */
const NODE_COST_BYTES = 256;

/**
 * Recomputes the digest that the tree had when the scan began, without using any cached checksum. It works in slices
 * while transactions continue to be applied.
 *
 * Invariant: every node that existed at the start is added exactly once, in the state it had then. A node that is about
 * to change or be deleted is added first, and nodes created later are never added.
 */
export class DigestScan {
  readonly #parts: NodeParts;
  readonly #onClose: () => void;
  readonly #sum = new TreeDigest();
  readonly #runningDigest: bigint;
  /** One bit per node ID: set if the node has been added, or was created after the start. */
  #done = new Uint8Array(0);
  #cursor: NodeId = ROOT;

  constructor(parts: NodeParts, onClose: () => void) {
    this.#parts = parts;
    this.#onClose = onClose;
    this.#runningDigest = parts.digests.ofTree.toBigInt();
  }

  /** Scans about `budgetBytes` of nodes. Returns the result once the scan is complete, and null before. */
  advance(budgetBytes: number): RecomputedDigest | null {
    const { nodes } = this.#parts;
    for (let spentBytes = 0; this.#cursor !== NONE; this.#cursor = nodes.nextInSubtree(this.#cursor, ROOT)) {
      if (spentBytes >= budgetBytes) return null;
      spentBytes += NODE_COST_BYTES + Math.max(0, nodes.dataLength(this.#cursor));
      this.changing(this.#cursor);
    }
    return { digest: this.#sum.toBigInt(), runningDigest: this.#runningDigest };
  }

  /** Detaches the scan from the tree. Must be called whether or not the scan is complete. */
  close(): void {
    this.#onClose();
  }

  /** Called by the tree when it has allocated a new node. */
  created(id: NodeId): void {
    this.#markDone(id);
  }

  /** Called by the tree before a node's data or Stat changes. */
  changing(id: NodeId): void {
    if (this.#markDone(id)) this.#sum.add(this.#parts.digests.recompute(id));
  }

  /** Called by the tree before a node's ACL and `aversion` change. */
  changingAcl(id: NodeId): void {
    this.changing(id);
  }

  /** Called by the tree before a node without children is deleted. */
  removing(id: NodeId): void {
    this.changing(id);
    if (id === this.#cursor) this.#cursor = this.#parts.nodes.nextAfterSubtree(id, ROOT);
  }

  /** Returns false if the node was marked already. */
  #markDone(id: NodeId): boolean {
    const index = id >>> 3;
    const bit = 1 << (id & 7);
    if (index >= this.#done.length) {
      const larger = new Uint8Array(2 * (index + 1));
      larger.set(this.#done);
      this.#done = larger;
    }
    const bits = this.#done[index] as number;
    this.#done[index] = bits | bit;
    return (bits & bit) === 0;
  }
}
