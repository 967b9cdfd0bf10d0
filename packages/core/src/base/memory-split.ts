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

/** How the memory of a process is divided. Each part is infinite where there is no limit. */
export interface MemorySplit {
  /** The limit for the entire process. */
  readonly processBytes: number;
  /** The limit of the memory budget: all buffers that clients and peers can grow. */
  readonly bufferBytes: number;
  /** The memory that the process may use, excluding those buffers, before the tree stops growing. */
  readonly dataBytes: number;
}

/**
 * Returns the limit of the memory budget for a process whose resident size is `residentBytes`. Uncharged memory, such
 * as the allocator's fragmentation, grows with the buffers in use. Once it fills half of the slack (the memory reserved
 * for it), the limit is reduced by the excess, but never below half of `bufferBytes`.
 */
export function bufferLimitAt({ processBytes, bufferBytes, dataBytes }: MemorySplit, residentBytes: number): number {
  if (!Number.isFinite(processBytes + bufferBytes)) return bufferBytes;
  const slackBytes = Math.max(0, processBytes - dataBytes - bufferBytes);
  const excessBytes = Math.max(0, residentBytes - dataBytes - bufferBytes - slackBytes / 2);
  return Math.floor(Math.max(bufferBytes - excessBytes, bufferBytes / 2, Math.min(bufferBytes, MIN_BUFFER_BYTES)));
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
