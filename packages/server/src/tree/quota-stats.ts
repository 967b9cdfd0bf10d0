import { unreachable } from "@vivarium/core/base";
import { copyBytes, utf8Read, utf8Write } from "@vivarium/core/jute";
import {
  baseName,
  LIMITS_NODE,
  MAX_TRACK_BYTES,
  parentPath,
  QUOTA_PATH,
  quotaLimitsPath,
  quotaStatsPath,
  STATS_NODE,
  StatsTrack,
} from "@vivarium/core/protocol";
import { heapOfSubtree } from "./heap-size.ts";
import { type Subtree, SubtreeMap } from "./maps/subtree-map.ts";
import { subtreeSize } from "./quota.ts";
import type { NodeChanges } from "./store/node-changes.ts";
import { NONE, type NodeId, type NodeStore } from "./store/node-store.ts";

interface Quota {
  /** Whether the server wrote the current data of the stats node. It then starts with `USAGE`, and needs no parsing. */
  isNormalized: boolean;
}

const USAGE = /^count=(-?\d+),bytes=(-?\d+)(?==|$)/;
/** Longer than any usage, whose numbers have at most 24 characters. */
const MAX_USAGE_BYTES = 64;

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
  readonly #prefixes: SubtreeMap<Quota>;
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

  /** The deepest path at or above this one that has a quota, and passes `filter`. */
  prefixOf(path: string, filter?: (prefix: string) => boolean): string | undefined {
    if (filter === undefined) return this.#quotaOf(path)?.top;
    return this.#prefixes.candidates(path).find(({ top }) => path.startsWith(top) && filter(top))?.top;
  }

  #quotaOf(path: string): Subtree<Quota> | undefined {
    if (this.#prefixes.isEmpty) return undefined;
    for (const quota of this.#prefixes.candidates(path)) if (path.startsWith(quota.top)) return quota;
    return undefined;
  }

  /** Yields every quota with its current usage. */
  *all(): Generator<{ path: string; limits: StatsTrack; stats: StatsTrack }, void, void> {
    for (const { top: path } of this.#prefixes) {
      yield { path, limits: this.#trackAt(quotaLimitsPath(path)), stats: this.#trackAt(quotaStatsPath(path)) };
    }
  }

  #trackAt(path: string): StatsTrack {
    return this.trackOf(this.#nodes.findPath(path));
  }

  /** Parses a limits or stats node, which may be NONE. Its data can be a megabyte, of which only the start is copied. */
  trackOf(node: NodeId): StatsTrack {
    return StatsTrack.parse(node === NONE ? null : this.#nodes.data(node, MAX_TRACK_BYTES));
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
    if (this.#prefixes.isEmpty) return;
    if (path.startsWith(QUOTA_PATH) && baseName(path) === STATS_NODE) {
      const quota = this.#prefixes.get(limitedPath(path));
      if (quota !== undefined) quota.isNormalized = false;
    }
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
    this.#prefixes.set(path, { isNormalized: false });
    this.#heapBytes += heapOfSubtree(path);
  }

  #unregister(path: string): void {
    if (!this.#prefixes.get(path)) return;
    this.#prefixes.delete(path);
    this.#heapBytes -= heapOfSubtree(path);
  }

  #add(path: string, countDiff: number, byteDiff: number): void {
    const quota = this.#quotaOf(path);
    if (quota === undefined) return;
    const node = this.#nodes.findPath(quotaStatsPath(quota.top));
    if (node === NONE) return;
    if (quota.value.isNormalized && this.#replaceUsage(node, countDiff, byteDiff)) return;
    const stats = this.trackOf(node);
    stats.count += countDiff;
    stats.bytes += byteDiff;
    this.#changes.replaceData(node, stats.encode());
    quota.value.isNormalized = true;
  }

  /**
   * Rewrites only the two numbers. A client can put a hundred other keys into a stats node, and each operation of a multi
   * would parse and sort them. Returns false if a number is too large for this form.
   */
  #replaceUsage(node: NodeId, countDiff: number, byteDiff: number): boolean {
    const before = this.#nodes.data(node) ?? unreachable("the server writes no null data");
    const [usage, count, bytes] = USAGE.exec(utf8Read(before, 0, Math.min(before.length, MAX_USAGE_BYTES))) ?? [];
    if (usage === undefined) return false;
    const text = `count=${Number(count) + countDiff},bytes=${Number(bytes) + byteDiff}`;
    const after = new Uint8Array(text.length + before.length - usage.length);
    copyBytes(before, usage.length, before.length - usage.length, after, utf8Write(text, after, 0));
    this.#changes.replaceData(node, after);
    return true;
  }

  #recount(path: string): void {
    const node = this.#nodes.findPath(quotaStatsPath(path));
    if (node === NONE) return;
    const stats = Object.assign(new StatsTrack(), subtreeSize(this.#nodes, path));
    this.#changes.replaceData(node, stats.encode());
  }
}

/** The subtree to which a quota node applies: "/a" for "/zookeeper/quota/a/zookeeper_limits". */
export function limitedPath(quotaNodePath: string): string {
  return parentPath(quotaNodePath).slice(QUOTA_PATH.length);
}
