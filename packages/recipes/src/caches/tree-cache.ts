import type { ZooKeeper } from "@vivarium/client";
import { checkOptions, type OptionNames } from "@vivarium/client/internal";
import { describeValue } from "../core/arguments.ts";
import { Cache } from "./cache.ts";
import { CACHE_OPTIONS, type CacheOptions } from "./cache-options.ts";
import type { CachedNode } from "./node-table.ts";

/** Options for {@link TreeCache}. */
export interface TreeCacheOptions<T> extends CacheOptions<T> {
  /** The number of levels to cache below the path, 0 or more. Default: all. */
  depth?: number | undefined;
}

const OPTIONS: OptionNames<TreeCacheOptions<unknown>> = { ...CACHE_OPTIONS, depth: true };

/**
 * Caches a subtree in memory. Each view says whether it is consistent. Corresponds to Curator's `CuratorCache` and
 * kazoo's `TreeCache`.
 *
 * @example
 * const config = await new TreeCache(zk, "/config", { codec: text }).start();
 * console.log(config.children("/config"), config.get("/config/limits")?.data);
 */
export class TreeCache<T = Buffer | null> extends Cache<T> {
  /** Sends no request; call `start` to load the cache. The node at `path` need not exist. */
  constructor(zk: ZooKeeper, path: string, options: TreeCacheOptions<T> = {}) {
    checkOptions("TreeCache", options, OPTIONS);
    const { depth = Number.POSITIVE_INFINITY, ...cacheOptions } = options;
    if (!(typeof depth === "number" && depth >= 0)) {
      throw new TypeError(`TreeCache: depth is ${describeValue(depth)}; expected 0 or more levels`);
    }
    super(zk, path, depth, cacheOptions);
  }

  /** The number of cached nodes. */
  get size(): number {
    return this.mirror.nodes.size;
  }

  /** Returns whether the cache contains a node at `path`. */
  has(path: string): boolean {
    return this.mirror.nodes.has(path);
  }

  /** Returns the node at `path` (a full client path, not relative to the cache), or undefined if it is not cached. */
  get(path: string): CachedNode<T> | undefined {
    return this.mirror.nodes.get(path);
  }

  /** Returns the sorted names of a node's children, or an empty array if the node is not cached. */
  children(path: string): string[] {
    return Array.from(this.mirror.nodes.children(path), (child) => child.slice(child.lastIndexOf("/") + 1)).sort();
  }

  /**
   * Yields every cached node in insertion order. Consume the iterator synchronously, because the next view changes it.
   */
  *nodes(): Generator<CachedNode<T>, void, undefined> {
    for (const path of this.mirror.nodes.paths()) {
      const node = this.get(path);
      if (node !== undefined) yield node;
    }
  }
}
