import {
  baseName,
  LIMITS_NODE,
  parentPath,
  QUOTA_PATH,
  quotaLimitsPath,
  quotaStatsPath,
  STATS_NODE,
  StatsTrack,
} from "@vivarium/core/protocol";
import { heapOfSubtree } from "./heap-size.ts";
import { SubtreeMap } from "./maps/subtree-map.ts";
import type { NodeChanges } from "./store/node-changes.ts";
import { NONE, type NodeStore } from "./store/node-store.ts";

/**
 * Tracks which subtrees have a quota, and their current usage. A subtree's limits node registers the quota. Every
 * server rewrites the stats node in place after each change in the subtree, without a transaction.
 *
 * A change counts only toward the deepest registered prefix. The root cannot have a quota.
 *
 * @see Quotas, DataTree.updateQuotaStat
 */
export class QuotaStats {
  readonly #nodes: NodeStore;
  readonly #changes: NodeChanges;
  readonly #prefixes: SubtreeMap<true>;
  #heapBytes = 0;

  constructor(nodes: NodeStore, changes: NodeChanges, hashSeed?: number) {
    this.#nodes = nodes;
    this.#changes = changes;
    this.#prefixes = new SubtreeMap(hashSeed);
  }

  get heapBytes(): number {
    return this.#heapBytes;
  }

  get isEmpty(): boolean {
    return this.#prefixes.isEmpty;
  }

  /** The deepest path at or above this one that has a quota. */
  prefixOf(path: string): string | undefined {
    if (this.#prefixes.isEmpty) return undefined;
    for (const { top } of this.#prefixes.candidates(path)) if (path.startsWith(top)) return top;
    return undefined;
  }

  /** Yields every quota with its current usage. */
  *all(): Generator<{ path: string; limits: StatsTrack; stats: StatsTrack }, void, void> {
    for (const { top: path } of this.#prefixes) {
      yield { path, limits: this.#track(quotaLimitsPath(path)), stats: this.#track(quotaStatsPath(path)) };
    }
  }

  #track(path: string): StatsTrack {
    const node = this.#nodes.findPath(path);
    return StatsTrack.parse(node === NONE ? null : this.#nodes.data(node));
  }

  /** Call after a node is created. */
  created(path: string, dataLength: number): void {
    if (path.startsWith(QUOTA_PATH)) this.#quotaNodeCreated(path);
    this.#add(path, 1, dataLength);
  }

  /** Call after a node is deleted. */
  deleted(path: string, dataLength: number): void {
    if (this.#prefixes.isEmpty) return;
    if (path.startsWith(QUOTA_PATH) && baseName(path) === LIMITS_NODE) this.#unregister(limitedPath(path));
    this.#add(path, -1, -dataLength);
  }

  /** Call after a node's data size changes by `byteDiff`. */
  resized(path: string, byteDiff: number): void {
    this.#add(path, 0, byteDiff);
  }

  /** Registers the quotas under /zookeeper/quota of a loaded tree, and recomputes their usage. */
  reload(): void {
    for (const { top } of [...this.#prefixes]) this.#unregister(top);
    const quota = this.#nodes.findPath(QUOTA_PATH);
    if (quota === NONE) return;
    for (let id = quota; id !== NONE; id = this.#nodes.nextInSubtree(id, quota)) {
      if (this.#nodes.numChildren(id) > 0 || this.#nodes.name(id) !== LIMITS_NODE) continue;
      const path = limitedPath(this.#nodes.path(id));
      this.#register(path);
      this.#recount(path);
    }
  }

  #quotaNodeCreated(path: string): void {
    const name = baseName(path);
    if (name === LIMITS_NODE) this.#register(limitedPath(path));
    if (name === STATS_NODE) this.#recount(limitedPath(path));
  }

  #register(path: string): void {
    if (path === "" || this.#prefixes.get(path)) return;
    this.#prefixes.set(path, true);
    this.#heapBytes += heapOfSubtree(path);
  }

  #unregister(path: string): void {
    if (!this.#prefixes.get(path)) return;
    this.#prefixes.delete(path);
    this.#heapBytes -= heapOfSubtree(path);
  }

  #add(path: string, countDiff: number, byteDiff: number): void {
    const prefix = this.prefixOf(path);
    if (prefix === undefined) return;
    const node = this.#nodes.findPath(quotaStatsPath(prefix));
    if (node === NONE) return;
    const stats = StatsTrack.parse(this.#nodes.data(node));
    stats.count += countDiff;
    stats.bytes += byteDiff;
    this.#changes.replaceData(node, stats.encode());
  }

  #recount(path: string): void {
    const node = this.#nodes.findPath(quotaStatsPath(path));
    if (node === NONE) return;
    const stats = new StatsTrack();
    const top = this.#nodes.findPath(path);
    stats.count = top === NONE ? 0 : 1 + this.#nodes.descendants(top);
    stats.bytes = top === NONE ? 0 : Math.max(0, this.#nodes.dataLength(top)) + this.#nodes.dataBytesBelow(top);
    this.#changes.replaceData(node, stats.encode());
  }
}

/** The subtree to which a quota node applies: "/a" for "/zookeeper/quota/a/zookeeper_limits". */
function limitedPath(quotaNodePath: string): string {
  return parentPath(quotaNodePath).slice(QUOTA_PATH.length);
}
