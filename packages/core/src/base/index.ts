/**
 * Basic utilities for every module: assertions, errors, queues, a token bucket, batching, the memory budget and safe
 * text output. No I/O and no imports.
 */
export { ADVICE, adviceFor } from "./advice.ts";
export { type BatchLimits, batches } from "./batches.ts";
export { decodeText, hasByteOrderMark, NOT_UTF8 } from "./decode-text.ts";
export { ExpectedError, errorMessage, errorStack, hasErrorName, toError, UsageError } from "./errors.ts";
export { type ClientLimit, failoverShortfalls } from "./failover-shortfall.ts";
export { Fifo } from "./fifo.ts";
export { hexDumpRows } from "./hex-dump.ts";
export { type InternalSizes, internalSizes, setInternalSizes } from "./internal-sizes.ts";
export { InvariantError, invariant, isProgrammingError, unreachable } from "./invariant.ts";
export {
  MEMORY_KINDS,
  type MemoryAccount,
  type MemoryAccounts,
  type MemoryConsumer,
  type MemoryKind,
} from "./memory-account.ts";
export { editDistance, nearestName } from "./nearest-name.ts";
export { Pacer } from "./pacer.ts";
export { markFreed, poisonFreedMemory } from "./poison.ts";
export { RoundRobinQueue } from "./round-robin-queue.ts";
export { escapeControls, escapeControlsInLines, redactUrl, redactUrlsIn } from "./safe-text.ts";
export { TokenBucket } from "./token-bucket.ts";
