/**
 * Which subtrees have a quota, and the running count of what is in them. The limits node of a subtree registers it;
 * its stats node is rewritten in place at every change below, on every server alike and without a transaction.
 *
 * A change counts for the deepest registered prefix only. The root cannot have a quota.
 * @see client-protocol "Quota"; Quotas, DataTree.updateQuotaStat
 */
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
import type { NodeChanges } from "./node-changes.ts";
import { NONE, type NodeStore } from "./node-store.ts";
import { SubtreeMap } from "./subtree-map.ts";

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

  /** The deepest path at or above this one that has a quota. */
  prefixOf(path: string): string | undefined {
    if (this.#prefixes.isEmpty) return undefined;
    for (const { top } of this.#prefixes.candidates(path)) if (path.startsWith(top)) return top;
    return undefined;
  }

  /** Every quota, and what its subtree has. */
  *all(): Generator<{ path: string; limits: StatsTrack; stats: StatsTrack }, void, void> {
    for (const { top: path } of this.#prefixes) {
      yield { path, limits: this.#track(quotaLimitsPath(path)), stats: this.#track(quotaStatsPath(path)) };
    }
  }

  #track(path: string): StatsTrack {
    const node = this.#nodes.findPath(path);
    return StatsTrack.parse(node === NONE ? null : this.#nodes.data(node));
  }

  /** After a node was created. */
  created(path: string, dataLength: number): void {
    if (path.startsWith(QUOTA_PATH)) this.#quotaNodeCreated(path);
    this.#add(path, 1, dataLength);
  }

  /** After a node was deleted that had so much data. */
  deleted(path: string, dataLength: number): void {
    if (path.startsWith(QUOTA_PATH) && baseName(path) === LIMITS_NODE) this.#unregister(limitedPath(path));
    this.#add(path, -1, -dataLength);
  }

  /** After the data of a node grew by so many bytes. */
  resized(path: string, byteDiff: number): void {
    this.#add(path, 0, byteDiff);
  }

  /** Registers what a loaded tree has under /zookeeper/quota and counts it all anew. */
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

/** The subtree that a quota node is about: "/a" for "/zookeeper/quota/a/zookeeper_limits". */
function limitedPath(quotaNodePath: string): string {
  return parentPath(quotaNodePath).slice(QUOTA_PATH.length);
}
