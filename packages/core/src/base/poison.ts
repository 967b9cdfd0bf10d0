const POISON_BYTE = 0xa5;
const POISON_INT = 0xa5a5a5a5 | 0;

let isEnabled = false;

/**
 * Enables or disables poisoning for the entire process. When enabled, pooled memory is overwritten as soon as it is
 * freed, so that a use-after-free fails immediately and not only once the memory is reused. It is off by default
 * because it is slow; the tests and the simulator enable it.
 */
export function poisonFreedMemory(on: boolean): void {
  isEnabled = on;
}

/** Marks `memory[start, end)` as free, and overwrites it if poisoning is enabled. */
export function markFreed(memory: Uint8Array | Int32Array, start = 0, end = memory.length): void {
  if (isEnabled) memory.fill(memory instanceof Int32Array ? POISON_INT : POISON_BYTE, start, end);
}
