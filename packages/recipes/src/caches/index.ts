/** In-memory caches of nodes and subtrees, and a stream of the changes below a path. */
export { Cache, type CacheListener } from "./cache.ts";
export type { Gap } from "./changes/change-tracker.ts";
export { type CaughtUp, type Change, type ChangesOptions, changes } from "./changes/changes.ts";
export type { NodeChange } from "./changes/differences.ts";
export { ChildrenCache } from "./children-cache.ts";
export type { CacheOptions } from "./mirror.ts";
export { NodeCache } from "./node-cache.ts";
export type { CachedNode } from "./node-table.ts";
export type { Selection } from "./selection.ts";
export { TreeCache, type TreeCacheOptions } from "./tree-cache.ts";
export { ValueCache } from "./value-cache.ts";
