/**
 * What every room stands on: the assertion that is always on, the queue, work cut into batches, the nearest name to a
 * misspelt one, poisoned memory, internal sizes. Runs anywhere; imports nothing.
 */
export { type BatchLimits, batches } from "./batches.ts";
export { errorMessage, errorStack, toError } from "./errors.ts";
export { Fifo } from "./fifo.ts";
export { type InternalSizes, internalSizes, setInternalSizes } from "./internal-sizes.ts";
export { broken, InvariantError, invariant, isFault } from "./invariant.ts";
export {
  MEMORY_KINDS,
  type MemoryAccount,
  MemoryBudget,
  type MemoryConsumer,
  type MemoryKind,
} from "./memory-budget.ts";
export { bufferLimitAt, limitInBytes, type MemorySplit, splitMemory } from "./memory-split.ts";
export { nearestName } from "./nearest-name.ts";
export { freed, poisonFreedMemory } from "./poison.ts";
export { escapeControls, escapeControlsInLines, redactUrl, redactUrlsIn } from "./safe-text.ts";
