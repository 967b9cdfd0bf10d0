import { createHash } from "node:crypto";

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

const MAX_KEY_LENGTH = 4096;

/**
 * Returns a key for a Map or Set that stands for a text that other clients choose. V8 hashes a string of more than 16,383
 * characters by its length alone, so a Map of many such keys takes quadratic time.
 */
export function mapKeyOf(text: string): string {
  return text.length <= MAX_KEY_LENGTH ? text : `\0${createHash("sha256").update(text).digest("base64")}`;
}
