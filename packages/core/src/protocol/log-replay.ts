/** Replaying log entries without decoding them into objects. */
import type { Reader } from "../jute/index.ts";
import { isOpenAclAt, OPEN_ACL_SIZE } from "./acl.ts";
import { OpCode } from "./op-code.ts";
import { TXN_DIGEST_BYTES, TXN_HEADER_BYTES, type TxnDigest } from "./txn.ts";
import type { Zxid } from "./zxid.ts";

/** Applies common transactions to a state directly from their log entries. */
export interface LogReplayFastPath {
  /**
   * A hint that a later transaction uses the path `bytes[start, end)`. The bytes are not verified yet.
   * @returns false if the state is still too small to benefit from hints
   */
  prefetch(bytes: Uint8Array, start: number, end: number): boolean;
  /** Applies the entry and returns true, or leaves it unread and returns false. The caller must then decode and apply it. */
  tryApply(entry: Reader): boolean;
  /** Completes the transactions that `tryApply` has applied. Call it before the state is used in any other way. */
  flush(): void;
}

/** Offsets in a TxnHeader. */
const ZXID_AT = 12;
const TIME_AT = 20;
const TYPE_AT = 28;
/** The size of a create's body after the data: the open ACL, the ephemeral flag and parentCVersion. */
const TAIL_BYTES = OPEN_ACL_SIZE + 1 + 4;
const TWO_POW_32 = 0x1_0000_0000;

/** The offset of the path in an entry whose body starts with one, after the header and the path's length. */
export const ENTRY_PATH_AT = TXN_HEADER_BYTES + 4;

/**
 * Returns the length of the path that the entry `view[start, end)` creates, deletes or sets. Returns -1 for any other
 * entry, which may be malformed.
 */
export function entryPathLength(view: DataView, start: number, end: number): number {
  if (end - start < ENTRY_PATH_AT) return -1;
  const type = view.getInt32(start + TYPE_AT);
  if (type !== OpCode.create && type !== OpCode.create2 && type !== OpCode.setData && type !== OpCode.delete) return -1;
  const length = view.getInt32(start + TXN_HEADER_BYTES);
  return length >= 0 && length <= end - start - ENTRY_PATH_AT ? length : -1;
}

/**
 * A zero-copy view of a log entry that creates a persistent node with the open ACL. It is reused for each entry, and is
 * valid as long as the entry's memory is.
 */
export class PlainCreate {
  bytes: Uint8Array = new Uint8Array(0);
  view: DataView = new DataView(this.bytes.buffer);
  zxid: Zxid = 0;
  /** The offsets of the header's zxid and time, which are safe integers. */
  zxidAt = 0;
  timeAt = 0;
  /** The path is `bytes[pathAt, pathEnd)`. */
  pathAt = 0;
  pathEnd = 0;
  /** The data is `bytes[dataAt, dataAt + dataLength)`. A length of -1 means null. */
  dataAt = 0;
  dataLength = -1;
  parentCVersion = 0;
  digest: TxnDigest | null = null;
  readonly #digest = { version: 0, high: 0, low: 0 };

  /** Points this view at an entry. Returns false for any other transaction, and for every entry that `readTxn` rejects. */
  read({ bytes, view, offset, end }: Reader): boolean {
    const pathLength = entryPathLength(view, offset, end);
    if (pathLength === -1) return false;
    const type = view.getInt32(offset + TYPE_AT);
    const pathEnd = offset + ENTRY_PATH_AT + pathLength;
    const dataAt = pathEnd + 4;
    if ((type !== OpCode.create && type !== OpCode.create2) || dataAt > end) return false;
    const dataLength = view.getInt32(pathEnd);
    const tailAt = dataAt + Math.max(0, dataLength);
    const digestAt = tailAt + TAIL_BYTES;
    if (dataLength < -1 || (digestAt !== end && digestAt + TXN_DIGEST_BYTES !== end)) return false;
    const isEphemeral = bytes[tailAt + OPEN_ACL_SIZE] !== 0;
    if (isEphemeral || !isOpenAclAt(view, tailAt, end)) return false;
    const zxid = numberAt(view, offset + ZXID_AT);
    if (!Number.isSafeInteger(zxid) || !Number.isSafeInteger(numberAt(view, offset + TIME_AT))) return false;
    this.bytes = bytes;
    this.view = view;
    this.zxid = zxid;
    this.zxidAt = offset + ZXID_AT;
    this.timeAt = offset + TIME_AT;
    this.pathAt = offset + ENTRY_PATH_AT;
    this.pathEnd = pathEnd;
    this.dataAt = dataAt;
    this.dataLength = dataLength;
    this.parentCVersion = view.getInt32(digestAt - 4);
    this.digest = digestAt === end ? null : this.#readDigest(view, digestAt);
    return true;
  }

  #readDigest(view: DataView, at: number): TxnDigest {
    const digest = this.#digest;
    digest.version = view.getInt32(at);
    digest.high = view.getInt32(at + 4);
    digest.low = view.getInt32(at + 8);
    return digest;
  }
}

function numberAt(view: DataView, at: number): number {
  return view.getInt32(at) * TWO_POW_32 + view.getUint32(at + 4);
}
