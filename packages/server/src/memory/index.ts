/** The rules that keep a server within its memory limit. See docs/internals/memory.md. */

export { MemoryBudget } from "./memory-budget.ts";
export { availableMemoryBytes, type MemoryGauge, NodeMemoryGauge, unlimitedMemory } from "./memory-gauge.ts";
export { borrowableBytes } from "./memory-lender.ts";
export { hasMemoryForTrees, MemoryLimit, writeLimitBytesOf } from "./memory-limit.ts";
export { MemoryMonitor } from "./memory-monitor.ts";
export { limitInBytes, splitMemory } from "./memory-split.ts";
