const MIB = 1 << 20;

/** A share is never smaller, so that a server with a tiny limit still serves requests of the default maximum size. */
const MIN_BUFFER_BYTES = 32 * MIB;
/**
 * Left for what cannot be charged: garbage that is not collected yet, and the allocator's fragmentation. Under
 * `npm run abuse` these take about 200 MiB whatever the size of the tree, so the share only matters for small limits.
 */
const SLACK_SHARE = 0.45;
const MAX_SLACK_BYTES = 256 * MIB;
/** The runtime needs about half of this, so below it nothing is reserved: the tree would have no space at all. */
const MIN_DATA_BYTES = 128 * MIB;

/** How the memory of a process is divided. Each part is infinite where there is no limit. */
export interface MemorySplit {
  /** What the whole process may hold. */
  readonly processBytes: number;
  /** The limit of the memory budget: all buffers that clients and peers can grow. */
  readonly bufferBytes: number;
  /** What the process may hold besides those buffers before the tree stops growing. */
  readonly dataBytes: number;
}

/**
 * The limit of the memory budget for a process of this size. Uncharged memory, such as the allocator's fragmentation,
 * grows with the buffers in use. Once it fills half of the slack, the budget shrinks by the excess, to half at most.
 */
export function bufferLimitAt({ processBytes, bufferBytes, dataBytes }: MemorySplit, residentBytes: number): number {
  if (!Number.isFinite(processBytes + bufferBytes)) return bufferBytes;
  const slackBytes = Math.max(0, processBytes - dataBytes - bufferBytes);
  const excessBytes = Math.max(0, residentBytes - dataBytes - bufferBytes - slackBytes / 2);
  return Math.floor(Math.max(bufferBytes - excessBytes, bufferBytes / 2, Math.min(bufferBytes, MIN_BUFFER_BYTES)));
}

/** A limit that is given in bytes, or up to 1 as a share of `allBytes`; infinite for 0, which is no limit. */
export function limitInBytes(limit: number, allBytes: number): number {
  if (limit === 0) return Number.POSITIVE_INFINITY;
  return limit <= 1 ? Math.floor(limit * allBytes) : limit;
}

/**
 * Divides the memory of a process between data, buffers and slack.
 * @param settings each in bytes, or up to 1 as a share; 0 for no limit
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
