/** Looks up points of this member's history: in the committed log if it has them, and otherwise in the log on disk. */
import { ProtocolError } from "@vivarium/core/jute";
import { type CommonPoint, type TxnMark, type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { findCommonPoint, findEpochEnd, type Storage, StorageError, txnMarkOf } from "../storage/index.ts";
import type { CommittedLog } from "../zab/index.ts";

/** A refused member asks for the same zxid every second, so this many results from the disk are remembered. */
const REMEMBERED_LOOKUPS = 16;

/** The mark of a transaction in the committed log; null if it is not there. */
export function recentMark(log: CommittedLog, zxid: Zxid): TxnMark | null {
  const entry = log.entryAt(zxid);
  return entry === undefined ? null : txnMarkOf(entry);
}

/** Old log files may be purged, damaged or end in a gap. That is unknown history, not a fork. */
function unknownHistory(error: Error): null {
  if (error instanceof StorageError || error instanceof ProtocolError) return null;
  throw error;
}

/** Valid for one term: between terms the log may be truncated or replaced. */
export class HistoryMarks {
  readonly #disk: Disk;
  readonly #storage: Storage;
  readonly #log: CommittedLog;
  readonly #lookups = new Map<Zxid, Promise<CommonPoint | null>>();

  constructor(disk: Disk, storage: Storage, log: CommittedLog) {
    this.#disk = disk;
    this.#storage = storage;
    this.#log = log;
  }

  /** This member's last transaction that is not after `zxid`; null if it cannot tell. */
  async commonPoint(zxid: Zxid): Promise<CommonPoint | null> {
    if (zxid <= 0) return null;
    const floor = this.#log.floor(zxid);
    if (floor === undefined) return this.#fromDisk(zxid);
    return { zxid: floor, checksum: (await this.markAt(floor))?.checksum ?? null, isLast: true };
  }

  /** Null if this member's log does not have that transaction, or cannot be read. */
  async markAt(zxid: Zxid): Promise<TxnMark | null> {
    if (zxid <= 0 || zxidCounter(zxid) === 0 || zxid > this.#log.last) return null;
    if (zxid > this.#log.before) return recentMark(this.#log, zxid);
    const point = await this.#fromDisk(zxid);
    return point?.zxid === zxid && point.checksum !== null ? { zxid, checksum: point.checksum } : null;
  }

  #fromDisk(zxid: Zxid): Promise<CommonPoint | null> {
    const known = this.#lookups.get(zxid);
    if (known !== undefined) return known;
    const { directories, lastFlushed } = this.#storage;
    const through = lastFlushed === -1 ? this.#log.last : lastFlushed;
    const lookup = findCommonPoint(this.#disk, directories, { zxid, through })
      .catch(unknownHistory)
      .then((point) => point ?? findEpochEnd(this.#disk, directories, zxid).catch(unknownHistory));
    if (this.#lookups.size >= REMEMBERED_LOOKUPS) this.#lookups.clear();
    this.#lookups.set(zxid, lookup);
    return lookup;
  }
}
