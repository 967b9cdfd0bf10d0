const MIB = 1 << 20;

/**
 * The minimum buffer limit when it is given as a fraction, so that a server with a tiny limit still serves requests of
 * the default maximum size.
 */
export const MIN_BUFFER_BYTES = 32 * MIB;
/**
 * The fraction of memory reserved as slack, for memory that is not charged to the budget. In a container of 512 MiB,
 * `npm run abuse` exceeds `memoryLimit` with 37.5%. The leader's peaks there, which do not coincide, are in MiB:
 * freed buffers that the allocator keeps 50 to 70, old generation 40 to 55, young generation 30, buffer pools 30,
 * dead buffers 20, and the gateway and admin port 20. See docs/internals/memory.md#slack.
 */
const SLACK_SHARE = 0.45;
const MAX_SLACK_BYTES = 256 * MIB;
/**
 * The minimum data limit, however much is reserved for buffers and slack. The runtime needs about half of it, so with
 * less the tree would have no space.
 */
const MIN_DATA_BYTES = 128 * MIB;
/** The part of the data limit that an idle server needs for itself. */
export const RUNTIME_BYTES = 96 * MIB;

/** Each limit is in bytes, or a fraction if it is at most 1; 0 means no limit. */
export interface MemorySettings {
  readonly memoryLimit: number;
  readonly bufferMemoryLimit: number;
}

/** How the memory of a process is divided. Each part is infinite where there is no limit. */
export interface MemorySplit {
  /** The limit for the entire process. */
  readonly processBytes: number;
  /** The floor of the memory budget: all buffers that clients and peers can grow. */
  readonly bufferBytes: number;
  /** The memory that the process may use, excluding those buffers, before the tree stops growing. */
  readonly dataBytes: number;
}

/** Returns the memory that is reserved for garbage and the allocator; 0 if there is no limit. */
export function slackOf({ processBytes, bufferBytes, dataBytes }: MemorySplit): number {
  return Number.isFinite(processBytes) ? Math.max(0, processBytes - dataBytes - bufferBytes) : 0;
}

/** Returns how much of its part a tree that takes `treeBytes` of memory does not use. */
export function unusedByTree({ dataBytes }: MemorySplit, treeBytes: number): number {
  return Math.max(0, dataBytes - RUNTIME_BYTES - treeBytes);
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
 * @param totalBytes the memory of the container, or of the machine
 */
export function splitMemory(settings: MemorySettings, totalBytes: number): MemorySplit {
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
