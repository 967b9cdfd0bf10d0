import { ProtocolError } from "@vivarium/core/jute";
import { type CommonPoint, type TxnMark, type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  findCommonPoint,
  findEpochEnd,
  type LoggedPoint,
  type Storage,
  StorageError,
  txnMarkOf,
} from "../../storage/index.ts";
import type { CommittedLog } from "../../zab/index.ts";

/** The number of disk lookups to cache. A refused member requests the same zxid every second. */
const MAX_CACHED_LOOKUPS = 16;

/**
 * Returns the mark (zxid and checksum) of a transaction in the committed log, or null if the log does not contain it.
 */
export function recentMark(log: CommittedLog, zxid: Zxid): TxnMark | null {
  const entry = log.entryAt(zxid);
  return entry === undefined ? null : txnMarkOf(entry);
}

/**
 * Converts an error from reading the log into null, which means "history unknown". Old log files may be purged, be
 * damaged or end in a gap, and none of that shows that two histories have diverged.
 */
function unknownHistory(error: Error): null {
  if (error instanceof StorageError || error instanceof ProtocolError) return null;
  throw error;
}

/**
 * Looks up transactions in this member's history, first in the committed log and then in the log on disk. An instance
 * is valid for one term, because the log may be truncated or replaced between terms.
 */
export class HistoryMarks {
  readonly #disk: Disk;
  readonly #storage: Storage;
  readonly #log: CommittedLog;
  readonly #lookups = new Map<Zxid, Promise<LoggedPoint | null>>();

  constructor(disk: Disk, storage: Storage, log: CommittedLog) {
    this.#disk = disk;
    this.#storage = storage;
    this.#log = log;
  }

  /** Returns the point at which a learner compares its history with this member's; null if it cannot be determined. */
  async commonPoint(lastZxid: Zxid): Promise<CommonPoint | null> {
    const point = await this.#lastThrough(lastZxid);
    if (point === null) return null;
    const { zxid, mark, isLast } = point;
    return { zxid, checksum: mark?.stableChecksum ?? null, isLast };
  }

  /** Returns this member's last transaction at or before `zxid`, or null if it cannot be determined. */
  async #lastThrough(zxid: Zxid): Promise<LoggedPoint | null> {
    if (zxid <= 0) return null;
    const floor = this.#log.floor(zxid);
    if (floor === undefined) return this.#fromDisk(zxid);
    return { zxid: floor, mark: await this.markAt(floor), isLast: true };
  }

  /** Returns the mark of a transaction, or null if the log does not contain the transaction or cannot be read. */
  async markAt(zxid: Zxid): Promise<TxnMark | null> {
    if (zxid <= 0 || zxidCounter(zxid) === 0 || zxid > this.#log.last) return null;
    if (zxid > this.#log.before) return recentMark(this.#log, zxid);
    const point = await this.#fromDisk(zxid);
    return point?.zxid === zxid ? point.mark : null;
  }

  #fromDisk(zxid: Zxid): Promise<LoggedPoint | null> {
    const cachedLookup = this.#lookups.get(zxid);
    if (cachedLookup !== undefined) return cachedLookup;
    const { directories, lastFlushed, logIndex: index } = this.#storage;
    const through = lastFlushed === -1 ? this.#log.last : lastFlushed;
    const lookup = findCommonPoint(this.#disk, directories, { zxid, through, index })
      .catch(unknownHistory)
      .then((point) => point ?? findEpochEnd(this.#disk, directories, zxid).catch(unknownHistory));
    if (this.#lookups.size >= MAX_CACHED_LOOKUPS) this.#lookups.clear();
    this.#lookups.set(zxid, lookup);
    return lookup;
  }
}
