import {
  isQuotaNode,
  LIMITS_NODE,
  OpCode,
  quotaLimitsPath,
  StatsTrack,
  type TxnBody,
  type Zxid,
} from "@vivarium/core/protocol";
import type { DataTree } from "../data-tree.ts";
import { SubtreeMap } from "../maps/subtree-map.ts";
import { limitedPath } from "../quota-stats.ts";

interface Change {
  readonly zxid: Zxid;
  readonly root: string;
  /** The new limits, or null if the limits node is deleted. */
  readonly limits: StatsTrack | null;
}

/**
 * The limits under /zookeeper/quota after all prepared transactions. A client can learn that its quota is set before the
 * leader has applied it, so the tree's limits would let its next writes pass.
 */
export class PendingQuotas {
  readonly #tree: DataTree;
  /** The pending changes, oldest first. */
  readonly #changes = new Set<Change>();
  readonly #newest: SubtreeMap<Change>;

  constructor(tree: DataTree) {
    this.#tree = tree;
    this.#newest = new SubtreeMap(tree.hashSeed);
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0 && this.#tree.quotas.isEmpty;
  }

  /** The deepest path at or above this one that has a limits node. */
  rootOf(path: string): string | undefined {
    if (this.#changes.size === 0) return this.#tree.quotas.prefixOf(path);
    const applied = this.#tree.quotas.prefixOf(path, (root) => this.#newest.get(root) === undefined);
    const pending = this.#newest.candidates(path).find(({ top, value }) => value.limits && path.startsWith(top))?.top;
    return (pending?.length ?? 0) > (applied?.length ?? 0) ? pending : applied;
  }

  /** The limits of a path that {@link rootOf} has returned. */
  limitsOf(root: string): StatsTrack {
    const { nodes, quotas } = this.#tree;
    return this.#newest.get(root)?.limits ?? quotas.trackOf(nodes.findPath(quotaLimitsPath(root)));
  }

  /** Records the changes of a prepared transaction to limits nodes. */
  add(zxid: Zxid, body: TxnBody): void {
    if (body.type === OpCode.multi) for (const part of body.txns) this.add(zxid, part);
    if (!("path" in body) || body.type === OpCode.check || body.type === OpCode.setACL) return;
    if (!isQuotaNode(body.path) || !body.path.endsWith(LIMITS_NODE)) return;
    const change = { zxid, root: limitedPath(body.path), limits: "data" in body ? StatsTrack.parse(body.data) : null };
    this.#changes.add(change);
    this.#newest.set(change.root, change);
  }

  /** Drops the changes up to `zxid`, which the tree has now applied. */
  applied(zxid: Zxid): void {
    if (this.#changes.size === 0) return;
    for (const change of this.#changes) {
      if (change.zxid > zxid) break;
      this.#changes.delete(change);
      if (this.#newest.get(change.root) === change) this.#newest.delete(change.root);
    }
  }
}
