import type { ZooKeeper } from "@vivarium/client";
import type { CacheOptions } from "./cache-options.ts";
import type { CachedNode } from "./node-table.ts";
import { ValueCache } from "./value-cache.ts";

/**
 * Caches the data of one node. Corresponds to Curator's `NodeCache`. The value is observable; see
 * {@link CacheSelection}.
 *
 * @example
 * const limits = new NodeCache(zk, "/config/limits", { codec: json<{ connections: number }>() });
 * await limits.start();
 * console.log(limits.value?.connections);
 */
export class NodeCache<T = Buffer | null> extends ValueCache<T, T | undefined> {
  /** Sends no request; call `start` to load the cache. The node need not exist. */
  constructor(zk: ZooKeeper, path: string, options: CacheOptions<T> = {}) {
    super(zk, path, 0, options);
  }

  /** The node with its version and timestamps, or undefined if it does not exist. */
  get node(): CachedNode<T> | undefined {
    return this.mirror.nodes.get(this.path);
  }

  /** The node's data, or undefined if the node does not exist or the codec rejected its data. */
  get value(): T | undefined {
    return this.getSnapshot();
  }

  protected choose(): T | undefined {
    return this.node?.data;
  }
}
