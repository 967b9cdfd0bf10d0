/**
 * A transaction ID, which totally orders transactions: epoch × 2³² + counter. It is a JavaScript number, which is exact
 * for epochs below 2²¹; jute's `number` codec rejects larger values. Use the functions in this file to split it.
 */
export type Zxid = number;

const TWO_POW_32 = 0x1_0000_0000;
/** The largest counter. The leader must start a new epoch before exceeding it. */
export const MAX_COUNTER = 0xffffffff;

/** The largest epoch whose zxids are exact JavaScript numbers. No new leader can be elected after this epoch. */
export const MAX_EPOCH = 2 ** 21 - 1;

export function makeZxid(epoch: number, counter: number): Zxid {
  return epoch * TWO_POW_32 + counter;
}

export function zxidEpoch(zxid: Zxid): number {
  return Math.floor(zxid / TWO_POW_32);
}

export function zxidCounter(zxid: Zxid): number {
  return zxid >>> 0;
}

/** Formats a zxid in hexadecimal, as in file names and four-letter word responses. -1 is ffffffffffffffff. */
export function zxidHex(zxid: Zxid): string {
  return zxid < 0 ? BigInt.asUintN(64, BigInt(zxid)).toString(16) : zxid.toString(16);
}

/** Formats a session ID as unsigned hexadecimal. */
export function sessionHex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}
