const MIB = 1 << 20;

/**
 * The minimum buffer limit when it is given as a fraction, so that a server with a tiny limit still serves requests of
 * the default maximum size.
 */
const MIN_BUFFER_BYTES = 32 * MIB;
/**
 * The fraction of memory reserved as slack, for memory that cannot be charged to the budget: uncollected garbage and
 * allocator fragmentation. Under `npm run abuse` these take about 200 MiB regardless of the size of the tree, so the
 * fraction only matters for small limits.
 */
const SLACK_SHARE = 0.45;
const MAX_SLACK_BYTES = 256 * MIB;
/**
 * The minimum data limit, however much is reserved for buffers and slack. The runtime needs about half of it, so with
 * less the tree would have no space.
 */
const MIN_DATA_BYTES = 128 * MIB;
/** The part of the data limit that an idle server needs for itself. */
const RUNTIME_BYTES = 96 * MIB;
/** The shares of the heap limit between which borrowing ends. That limit includes the young generation, which can be a quarter. */
const HEAP_SHARES = { from: 0.55, to: 0.65 };

/** How the memory of a process is divided. Each part is infinite where there is no limit. */
export interface MemorySplit {
  /** The limit for the entire process. */
  readonly processBytes: number;
  /** The floor of the memory budget: all buffers that clients and peers can grow. */
  readonly bufferBytes: number;
  /** The memory that the process may use, excluding those buffers, before the tree stops growing. */
  readonly dataBytes: number;
}

/**
 * Returns the floor of the memory budget for a process whose resident size is `residentBytes`. Uncharged memory, such
 * as the allocator's fragmentation, grows with the buffers in use. Once it fills half of the slack (the memory reserved
 * for it), the limit is reduced by the excess, but never below half of `bufferBytes`.
 */
export function bufferLimitAt(split: MemorySplit, residentBytes: number): number {
  const { processBytes, bufferBytes, dataBytes } = split;
  if (!Number.isFinite(processBytes + bufferBytes)) return bufferBytes;
  const excessBytes = Math.max(0, residentBytes - dataBytes - bufferBytes - slackOf(split) / 2);
  return Math.floor(Math.max(bufferBytes - excessBytes, bufferBytes / 2, Math.min(bufferBytes, MIN_BUFFER_BYTES)));
}

/** Returns the memory that is reserved for garbage and the allocator; 0 if there is no limit. */
export function slackOf({ processBytes, bufferBytes, dataBytes }: MemorySplit): number {
  return Number.isFinite(processBytes) ? Math.max(0, processBytes - dataBytes - bufferBytes) : 0;
}

/** Returns how much of its part a tree that takes `treeBytes` of memory does not use. */
export function unusedByTree({ dataBytes }: MemorySplit, treeBytes: number): number {
  return Math.max(0, dataBytes - RUNTIME_BYTES - treeBytes);
}

/** Whether a heap that is filled to this share of its limit would reduce the memory that the budget may borrow. */
export const limitsBorrowing = (heapShare: number): boolean => heapShare > HEAP_SHARES.from;

/**
 * Returns the memory that the budget may borrow from the tree's part. See docs/internals/memory.md#borrowed-memory.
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
export function retainableBytes(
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
export function hasLostLentMemory(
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

/**
 * Converts a limit to bytes. A value up to 1 is a fraction of `allBytes`, a larger value is in bytes, and 0 means no
 * limit (infinity).
 */
export function limitInBytes(limit: number, allBytes: number): number {
  if (limit === 0) return Number.POSITIVE_INFINITY;
  return limit <= 1 ? Math.floor(limit * allBytes) : limit;
}

/**
 * Divides the memory of a process between data, buffers and slack.
 *
 * @param settings each limit is in bytes, or a fraction if it is at most 1; 0 means no limit
 * @param totalBytes the memory of the container, or of the machine
 */
export function splitMemory(
  settings: { readonly memoryLimit: number; readonly bufferMemoryLimit: number },
  totalBytes: number,
): MemorySplit {
  const { memoryLimit, bufferMemoryLimit } = settings;
  const processBytes = limitInBytes(memoryLimit, totalBytes);
  const availableBytes = Math.min(processBytes, totalBytes);
  const bufferBytes =
    bufferMemoryLimit > 1
      ? bufferMemoryLimit
      : Math.max(limitInBytes(bufferMemoryLimit, availableBytes), MIN_BUFFER_BYTES);
  if (!Number.isFinite(processBytes)) return { processBytes, bufferBytes, dataBytes: processBytes };
  const slackBytes = Math.min(Math.floor(SLACK_SHARE * availableBytes), MAX_SLACK_BYTES);
  const reservedBytes = slackBytes + (Number.isFinite(bufferBytes) ? bufferBytes : 0);
  const dataBytes = Math.max(availableBytes - reservedBytes, Math.min(availableBytes, MIN_DATA_BYTES));
  return { processBytes, bufferBytes, dataBytes };
}
