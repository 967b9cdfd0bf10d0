/**
 * Guesses from the bytes alone whether an invalid record is a write interrupted by a power failure (a torn write). A
 * zeroed sector in durable data looks the same, so log-tail.ts combines this guess with the watermark.
 *
 * After a power failure, each sector of a write holds either the new data or the previous zeros, and the file may be
 * shorter. A record is therefore torn if the file ends within it or its part of some sector is all zeros, unless a
 * single flipped bit or a corrupt length explains the mismatch.
 */
import type { Zxid } from "@vivarium/core/protocol";
import { ADLER32_START, adler32, adler32OfView } from "./adler32.ts";
import { ENTRY_MIN_BYTES, entryZxid, RECORD_END, RECORD_HEADER_BYTES } from "./txn-log-format.ts";

/** The unit that a disk writes atomically. */
export const SECTOR_BYTES = 512;
const ADLER_MODULUS = 65521;
/** The inverse of 2 modulo ADLER_MODULUS. */
const HALF = 32761;
/**
 * The size of the checksum field. A shorter run of zeros at the start of a record does not indicate a lost sector,
 * because the upper half of this field is always zero.
 */
const CHECKSUM_BYTES = 8;
const CHECKSUM_AT = 4;

/**
 * Guesses whether an invalid record is a torn write.
 * @param bytes from the start of the invalid record to the end of the file
 * @param fileOffset the offset of `bytes` in the file
 * @returns true if the record looks torn and can be removed, false if it is corrupt
 */
export function looksTorn(bytes: Uint8Array, fileOffset: number): boolean {
  if (bytes.length < RECORD_HEADER_BYTES) return true;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const checksum = view.getUint32(4);
  const size = view.getInt32(8);
  if (view.getUint32(0) !== 0 || size < 0) return false;
  if (matchesWithOtherLength(bytes, checksum)) return false;
  const end = RECORD_HEADER_BYTES + size;
  if (end >= bytes.length) return true;
  const computed = adler32(bytes, RECORD_HEADER_BYTES, end);
  if (computed === checksum) return bytes[end] === 0;
  if (differsInOneBit(computed, checksum)) return false;
  if (oneBitExplains(bytes.subarray(RECORD_HEADER_BYTES, end), computed, checksum)) return false;
  return hasLostSector(bytes, end + 1, fileOffset) || hasLostChecksum(fileOffset, computed, checksum);
}

/**
 * Whether an intact record follows the header at the start of `bytes`. An oversized record that appears to contain
 * another record has a corrupt length.
 */
export const holdsRecord = (bytes: Uint8Array): boolean => findRecord(bytes) !== -1;

/** The zxid in the invalid record at the start of `bytes`; null unless that record is complete, and only zeros follow. */
export function zxidOfOnlyRecord(bytes: Uint8Array): Zxid | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const size = bytes.length < RECORD_HEADER_BYTES ? 0 : view.getInt32(8);
  const end = RECORD_HEADER_BYTES + size;
  const isOnly = size >= ENTRY_MIN_BYTES && end < bytes.length && isZero(bytes, end + 1, bytes.length);
  return isOnly ? entryZxid(view, RECORD_HEADER_BYTES) : null;
}

/** The offset of the first intact record that starts after the first byte of `bytes`; -1 if there is none. */
export function findRecord(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const lastMark = bytes.lastIndexOf(RECORD_END);
  for (let at = 1; at + RECORD_HEADER_BYTES + ENTRY_MIN_BYTES <= lastMark; at++) {
    if (view.getUint32(at) !== 0) continue;
    const start = at + RECORD_HEADER_BYTES;
    const end = start + view.getInt32(at + 8);
    if (end < start + ENTRY_MIN_BYTES || end > lastMark || bytes[end] !== RECORD_END) continue;
    if (adler32OfView(view, start, end) === view.getUint32(at + CHECKSUM_AT)) return at;
  }
  return -1;
}

/**
 * Whether the checksum matches an entry that ends at some other end mark ('B'), which means that only the length is
 * corrupt.
 */
function matchesWithOtherLength(bytes: Uint8Array, checksum: number): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let adler = ADLER32_START;
  let summedTo = RECORD_HEADER_BYTES;
  const first = RECORD_HEADER_BYTES + ENTRY_MIN_BYTES;
  for (let at = bytes.indexOf(RECORD_END, first); at !== -1; at = bytes.indexOf(RECORD_END, at + 1)) {
    adler = adler32OfView(view, summedTo, at, adler);
    summedTo = at;
    if (adler === checksum) return true;
  }
  return false;
}

function differsInOneBit(a: number, b: number): boolean {
  const difference = (a ^ b) >>> 0;
  return (difference & (difference - 1)) === 0;
}

/**
 * Whether flipping one bit of the entry would produce the stored checksum. Bit k of the byte `left` positions before
 * the end changes the first sum by 2^k and the second by 2^k × left, so the two differences determine k and `left`.
 */
function oneBitExplains(entry: Uint8Array, computed: number, stored: number): boolean {
  const changeA = mod((stored & 0xffff) - (computed & 0xffff));
  const changeB = mod((stored >>> 16) - (computed >>> 16));
  let inverse = 1;
  for (let bit = 1; bit <= 0x80; bit *= 2) {
    const toggles = [
      { wasSet: false, left: changeA === bit ? mod(changeB * inverse) : -1 },
      { wasSet: true, left: changeA === ADLER_MODULUS - bit ? mod(-mod(changeB * inverse)) : -1 },
    ];
    for (const { wasSet, left } of toggles) {
      if (left === -1) continue;
      for (let at = entry.length - left; at >= 0; at -= ADLER_MODULUS) {
        if (at < entry.length && (((entry[at] as number) & bit) !== 0) === wasSet) return true;
      }
    }
    inverse = mod(inverse * HALF);
  }
  return false;
}

function mod(value: number): number {
  const rest = value % ADLER_MODULUS;
  return rest < 0 ? rest + ADLER_MODULUS : rest;
}

function hasLostSector(bytes: Uint8Array, recordEnd: number, fileOffset: number): boolean {
  let from = 0;
  while (from < recordEnd) {
    const toSectorEnd = SECTOR_BYTES - ((fileOffset + from) % SECTOR_BYTES);
    const to = Math.min(from + toSectorEnd, recordEnd);
    if (to >= CHECKSUM_BYTES && isZero(bytes, from, to)) return true;
    from = to;
  }
  return false;
}

/** Whether a lost sector ends within the checksum, and the surviving bytes of the checksum match. */
function hasLostChecksum(fileOffset: number, computed: number, checksum: number): boolean {
  const lostBytes = SECTOR_BYTES - (fileOffset % SECTOR_BYTES) - CHECKSUM_AT;
  if (lostBytes < 1 || lostBytes >= CHECKSUM_BYTES - CHECKSUM_AT) return false;
  return checksum === (computed & (0xffff_ffff >>> (8 * lostBytes))) >>> 0;
}

export function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (bytes[i] !== 0) return false;
  return true;
}
