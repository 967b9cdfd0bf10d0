/**
 * Memory that is used again can be poisoned: whoever gives it back has it overwritten at once, so that who goes on reading
 * it finds nonsense now and not only when somebody else has filled it. Costs time, so it is off until somebody switches it
 * on: the tests do, and the simulator. The switch is the whole process's, as the fault it looks for is.
 */
const POISON_BYTE = 0xa5;
const POISON_INT = 0xa5a5a5a5 | 0;

let isOn = false;

export function poisonFreedMemory(on: boolean): void {
  isOn = on;
}

/** `memory[start, end)` is free from now on. */
export function freed(memory: Uint8Array | Int32Array, start = 0, end = memory.length): void {
  if (isOn) memory.fill(memory instanceof Int32Array ? POISON_INT : POISON_BYTE, start, end);
}
