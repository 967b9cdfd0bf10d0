/** In-memory caches of nodes and subtrees, and a stream of the changes below a path. */
export type { Cache, CacheListener } from "./cache.ts";
export type { CacheOptions } from "./cache-options.ts";
export type { ChangeGap } from "./changes/change-tracker.ts";
export { type ChangeEvent, type ChangesOptions, changes } from "./changes/changes.ts";
export type { CaughtUp } from "./changes/checkpoints.ts";
export type { NodeChange } from "./changes/differences.ts";
export { ChildrenCache } from "./children-cache.ts";
export { NodeCache } from "./node-cache.ts";
export type { CachedNode } from "./node-table.ts";
export type { CacheSelection } from "./selection.ts";
export { TreeCache, type TreeCacheOptions } from "./tree-cache.ts";
export { ValueCache } from "./value-cache.ts";
