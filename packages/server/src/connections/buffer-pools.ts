/** The pools of free buffers that all client connections of this process share. They are not charged to the memory budget. */
import { BufferPool } from "@vivarium/core/jute";
import { freeMemory } from "@vivarium/core/runtime";

const MAX_POOL_BYTES = 16 << 20;
/** The size of each pool, as a share of the memory budget's floor. Clients that send or read large values fill both. */
const BUDGET_SHARE = 1 / 8;
/** Even small buffers are pooled, because a saturated server defers most requests, and each needs a copy. */
const MIN_POOLED_FRAME_BYTES = 16;

/** Buffers for fragmented, deferred and pending requests. */
export const frameMemory = new BufferPool(MAX_POOL_BYTES, freeMemory, MIN_POOLED_FRAME_BYTES);
/** Buffers for replies and watch events. */
export const outputMemory = new BufferPool(MAX_POOL_BYTES, freeMemory);

/** Sizes the pools for a memory budget with this floor. If servers share a process, the last one to start decides. */
export function sizeBufferPools(floorBytes: number): void {
  for (const pool of [frameMemory, outputMemory]) pool.limitBytes = Math.min(BUDGET_SHARE * floorBytes, MAX_POOL_BYTES);
}
