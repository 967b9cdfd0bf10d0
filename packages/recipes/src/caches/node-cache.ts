/**
 * One node's data, in memory.
 *
 *   const limits = new NodeCache(zk, "/config/limits", { codec: json<Limits>() });
 *   await limits.ready();
 *   limits.value
 *
 * It is itself what React, signals and loops want: see Selection.
 */
import type { ZooKeeper } from "@vivarium/client";
import type { CacheOptions } from "./mirror.ts";
import type { CachedNode } from "./node-table.ts";
import { ValueCache } from "./value-cache.ts";

export class NodeCache<T = Buffer | null> extends ValueCache<T, T | undefined> {
  /** Does nothing yet: `ready` fills it. The node need not exist. */
  constructor(zk: ZooKeeper, path: string, options: CacheOptions<T> = {}) {
    super(zk, path, 0, options);
  }

  /** The node with its version and times; undefined when it does not exist. */
  get node(): CachedNode<T> | undefined {
    return this.mirror.nodes.get(this.path);
  }

  /** The node's data; undefined when it does not exist, or when its codec refused it. */
  get value(): T | undefined {
    return this.getSnapshot();
  }

  protected choose(): T | undefined {
    return this.node?.data;
  }
}
