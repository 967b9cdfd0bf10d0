/**
 * A deterministic 32-bit hash: FNV-1a followed by the MurmurHash3 finalizer. The finalizer is needed because names
 * mostly differ in their last characters.
 */
export function hash(text: string): number {
  let sum = 0x811c9dc5;
  for (const byte of Buffer.from(text)) sum = Math.imul(sum ^ byte, 0x01000193);
  sum = Math.imul(sum ^ (sum >>> 16), 0x85ebca6b);
  sum = Math.imul(sum ^ (sum >>> 13), 0xc2b2ae35);
  return (sum ^ (sum >>> 16)) >>> 0;
}

/**
 * Whether `unit` (such as a user or host) falls within `percent` of all units. Raising the percentage only adds units,
 * and each `topic` selects different ones.
 */
export function isInPercentage(percent: number, topic: string, unit: string): boolean {
  return hash(`${topic}\0${unit}`) < (percent / 100) * 2 ** 32;
}
