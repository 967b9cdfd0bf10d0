/**
 * Fast digest of a node that is unchanged since its creation, whose Stat is determined by czxid and ctime, and
 * fast update of a parent's digest.
 *
 * CRC-32 is linear, so the checksum of the 60 Stat bytes is the XOR of the contributions of the preceding checksum, the
 * czxid and the ctime. The contribution of each of their bytes is looked up in a table. Twenty independent lookups are
 * several times faster than a sequential checksum.
 *
 * @see Apache's DigestCalculator
 */
import { crc32 } from "./crc32.ts";
import { DIGEST_STAT_BYTES } from "./tree-digest.ts";

/** Offsets in the 60 Stat bytes of czxid, mzxid and pzxid, and of ctime and mtime. */
const ZXIDS_AT = [0, 8, 16];
const TIMES_AT = [24, 32];
const PZXID_AT = [16];
const CVERSION_AT = [44];
const BYTE_VALUES = 256;
const INT_ENTRIES = 4 * BYTE_VALUES;

/** The contribution of every value of every byte (least significant first) of the eight 32-bit inputs. */
const T = new Int32Array(8 * INT_ENTRIES);
const empty = new DataView(new ArrayBuffer(DIGEST_STAT_BYTES));
fillTable(0, (value) => rawCrc(empty, value));
fillTable(1, (value) => crcOf(ZXIDS_AT, 0, value));
fillTable(2, (value) => crcOf(ZXIDS_AT, 4, value));
fillTable(3, (value) => crcOf(TIMES_AT, 0, value));
fillTable(4, (value) => crcOf(TIMES_AT, 4, value));
fillTable(5, (value) => crcOf(CVERSION_AT, 0, value));
fillTable(6, (value) => crcOf(PZXID_AT, 0, value));
fillTable(7, (value) => crcOf(PZXID_AT, 4, value));

/**
 * Returns the digest of a newly created node as a signed integer. `prefixCrc` is the checksum of its path and data. Its
 * czxid and ctime occupy two ints each in `record`, at the given offsets.
 */
export function newNodeDigest(prefixCrc: number, record: Int32Array, czxidAt: number, ctimeAt: number): number {
  return ~(
    contribution(0, ~prefixCrc) ^
    contribution(1, record[czxidAt] as number) ^
    contribution(2, record[czxidAt + 1] as number) ^
    contribution(3, record[ctimeAt] as number) ^
    contribution(4, record[ctimeAt + 1] as number)
  );
}

/** Returns the bits of a node's digest that flip when these bits of its cversion and of the halves of its pzxid flip. */
export function digestChange(cversionBits: number, pzxidHighBits: number, pzxidLowBits: number): number {
  return contribution(5, cversionBits) ^ contribution(6, pzxidHighBits) ^ contribution(7, pzxidLowBits);
}

function contribution(int: number, value: number): number {
  const at = int * INT_ENTRIES;
  return (
    (T[at + (value & 0xff)] as number) ^
    (T[at + 0x100 + ((value >>> 8) & 0xff)] as number) ^
    (T[at + 0x200 + ((value >>> 16) & 0xff)] as number) ^
    (T[at + 0x300 + (value >>> 24)] as number)
  );
}

/** @param contributionOf returns the contribution of an integer with one bit set; all others follow by linearity */
function fillTable(int: number, contributionOf: (value: number) => number): void {
  for (let byte = 0; byte < 4; byte++) {
    const at = int * INT_ENTRIES + byte * BYTE_VALUES;
    for (let bit = 0; bit < 8; bit++) {
      const ofBit = contributionOf(1 << (8 * byte + bit));
      for (let value = 0; value < 1 << bit; value++) T[at + value + (1 << bit)] = (T[at + value] as number) ^ ofBit;
    }
  }
}

function crcOf(offsets: readonly number[], half: number, value: number): number {
  const stat = new DataView(new ArrayBuffer(DIGEST_STAT_BYTES));
  for (const offset of offsets) stat.setInt32(offset + half, value);
  return rawCrc(stat, 0);
}

/** The checksum without the initial and final inversions, which makes it linear. */
function rawCrc(bytes: DataView, state: number): number {
  return ~crc32(new Uint8Array(bytes.buffer), 0, bytes.byteLength, ~state);
}
