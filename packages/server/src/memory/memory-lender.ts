import type { MemoryAccount } from "@vivarium/core/base";
import type { MemoryBudget } from "./memory-budget.ts";
import type { MemoryGauge } from "./memory-gauge.ts";
import {
  type MemorySettings,
  type MemorySplit,
  MIN_BUFFER_BYTES,
  RUNTIME_BYTES,
  slackOf,
  splitMemory,
  unusedByTree,
} from "./memory-split.ts";

/** The shares of the heap limit between which borrowing ends. That limit includes the young generation, which can be a quarter. */
const HEAP_SHARES = { from: 0.55, to: 0.65 };
/** The most memory that one step takes back from consumers. It can be that of 2,000 connections. */
const RECLAIM_STEP_BYTES = 8 << 20;
const FRAGMENTED = "the tree needs the memory that clients have fragmented; disconnected every client once";

export interface MemoryLenderOptions {
  readonly config: MemorySettings;
  readonly budget: MemoryBudget;
  readonly gauge: MemoryGauge;
  /** Returns the memory that the current tree takes. */
  treeBytes(): number;
}

/** Lends the memory that the tree does not use to the budget, and takes it back. See docs/internals/memory.md#borrowed-memory. */
export class MemoryLender {
  readonly #options: MemoryLenderOptions;
  #peakTreeBytes = 0;
  /** The most that consumers have borrowed since all clients were last disconnected, as far as it is still resident. */
  #peakBorrowedBytes = 0;
  /** The clients that are still to be disconnected, so that the allocator's gaps merge. */
  #fragmenting: MemoryAccount[] = [];

  constructor(options: MemoryLenderOptions) {
    this.#options = options;
  }

  /**
   * Adjusts the budget by one step. Returns whether later steps must take more memory back.
   * @param heapShare the share of the heap limit that live objects take
   */
  step(heapShare: number): boolean {
    return this.#resizeBudget(heapShare) || this.#defragment();
  }

  /** Returns whether consumers hold more than they may, which later steps take back. */
  #resizeBudget(heapShare: number): boolean {
    const { config, budget, gauge, treeBytes } = this.#options;
    const split = splitMemory(config, gauge.totalBytes);
    const residentBytes = gauge.residentBytes();
    this.#peakTreeBytes = Math.max(this.#peakTreeBytes, treeBytes());
    const floorBytes = bufferLimitAt(split, residentBytes);
    const borrowedBytes = borrowableBytes(split, { treeBytes: this.#peakTreeBytes, residentBytes, heapShare });
    const grantedBytes = Math.min(budget.limitBytes, budget.usedBytes);
    this.#peakBorrowedBytes = Math.min(
      Math.max(this.#peakBorrowedBytes, grantedBytes - split.bufferBytes),
      retainableBytes(split, { treeBytes: this.#peakTreeBytes, residentBytes }),
    );
    const keptBytes = grantedBytes - RECLAIM_STEP_BYTES - floorBytes;
    budget.resize(floorBytes, Math.max(borrowedBytes, keptBytes));
    return keptBytes > borrowedBytes;
  }

  /** Disconnects the next clients if the tree cannot reuse what others have freed. Returns whether more are to follow. */
  #defragment(): boolean {
    const { config, budget, gauge } = this.#options;
    const use = {
      treeBytes: this.#peakTreeBytes,
      residentBytes: gauge.residentBytes(),
      borrowedBytes: this.#peakBorrowedBytes,
    };
    if (hasLostLentMemory(splitMemory(config, gauge.totalBytes), use)) {
      this.#fragmenting = budget.accountsOf("clients");
      this.#peakBorrowedBytes = 0;
    }
    const endBytes = budget.usedBytes - RECLAIM_STEP_BYTES;
    while (this.#fragmenting.length > 0 && budget.usedBytes > endBytes) this.#fragmenting.pop()?.shed(FRAGMENTED);
    return this.#fragmenting.length > 0;
  }
}

/**
 * Returns the floor of the memory budget for a process whose resident size is `residentBytes`. Uncharged memory, such
 * as the allocator's fragmentation, grows with the buffers in use. Once it fills half of the slack (the memory reserved
 * for it), the limit is reduced by the excess, but never below half of `bufferBytes`.
 */
function bufferLimitAt(split: MemorySplit, residentBytes: number): number {
  const { processBytes, bufferBytes, dataBytes } = split;
  if (!Number.isFinite(processBytes + bufferBytes)) return bufferBytes;
  const excessBytes = Math.max(0, residentBytes - dataBytes - bufferBytes - slackOf(split) / 2);
  return Math.floor(Math.max(bufferBytes - excessBytes, bufferBytes / 2, Math.min(bufferBytes, MIN_BUFFER_BYTES)));
}

/** Whether a heap that is filled to this share of its limit would reduce the memory that the budget may borrow. */
export const limitsBorrowing = (heapShare: number): boolean => heapShare > HEAP_SHARES.from;

/**
 * Returns the memory that the budget may borrow from the tree's part.
 *
 * @param use.treeBytes the most memory that a tree of this process has taken
 * @param use.heapShare the share of the heap limit that live objects take
 */
export function borrowableBytes(
  split: MemorySplit,
  use: { readonly treeBytes: number; readonly residentBytes: number; readonly heapShare: number },
): number {
  const { processBytes, bufferBytes, dataBytes } = split;
  if (!Number.isFinite(processBytes + bufferBytes)) return 0;
  const slackBytes = slackOf(split);
  const inSlackBytes = use.residentBytes - dataBytes - bufferBytes;
  const share = Math.min(
    falling(inSlackBytes, { from: slackBytes / 2, to: (3 * slackBytes) / 4 }),
    falling(use.heapShare, HEAP_SHARES),
  );
  return Math.floor(share * unusedByTree(split, use.treeBytes));
}

/** Estimates how much borrowed memory a process of this size can still hold, whether it is in use or retained. */
function retainableBytes(
  split: MemorySplit,
  use: { readonly treeBytes: number; readonly residentBytes: number },
): number {
  return Math.max(0, use.residentBytes - RUNTIME_BYTES - use.treeBytes - split.bufferBytes);
}

/**
 * Whether the tree has grown into memory that clients had borrowed, and the size of the process shows that it could not reuse it.
 *
 * @param use.borrowedBytes the most that clients have borrowed, less what has been returned or reused
 */
function hasLostLentMemory(
  split: MemorySplit,
  use: { readonly treeBytes: number; readonly residentBytes: number; readonly borrowedBytes: number },
): boolean {
  const slackBytes = slackOf(split);
  const neededBackBytes = use.borrowedBytes - unusedByTree(split, use.treeBytes);
  return neededBackBytes > slackBytes / 8 && use.residentBytes > split.processBytes - slackBytes / 4;
}

/** Returns 1 up to `from`, and then falls linearly to 0 at `to`. */
function falling(value: number, { from, to }: { from: number; to: number }): number {
  if (value <= from) return 1;
  return value >= to ? 0 : (to - value) / (to - from);
}
