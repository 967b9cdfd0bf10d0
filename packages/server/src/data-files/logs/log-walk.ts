import type { Reader } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  type DamagedDataError,
  damageAtEnd,
  entryTimeMs,
  LogContinuity,
  type LogFileEnd,
  type Succession,
  type TornTail,
  tailOf,
} from "../../storage/index.ts";

/** Tracks a scan across log files and detects gaps and damage. Unlike recovery, it continues after finding them. */
export class LogWalk {
  /** The last zxid seen; null before the first. */
  last: Zxid | null = null;
  /** The unreadable bytes since the last record. */
  tails: readonly TornTail[] = [];
  readonly continuity: LogContinuity;
  #timeMs = 0;

  constructor(continuity: LogContinuity) {
    this.continuity = continuity;
  }

  /**
   * Advances the scan to a record. Call it before `entry` is read.
   * @returns how the record follows the one before it; null for the first
   */
  record(entry: Reader, zxid: Zxid): Succession | null {
    const step = this.last === null ? null : this.continuity.between(this.last, zxid);
    this.last = zxid;
    this.#timeMs = entryTimeMs(entry.view, entry.offset);
    if (this.tails.length > 0) this.tails = [];
    return step;
  }

  /** @returns the unreadable end of the file, if it has one */
  async fileEnded(disk: Disk, path: string, end: LogFileEnd): Promise<TornTail | null> {
    const tail = await tailOf(disk, path, end);
    if (tail !== null) this.tails = [...this.tails, tail];
    return tail;
  }

  /**
   * Reports transactions missing from the end of the log, even if a snapshot has them. A SNAP sync with no later write
   * does not count as a loss.
   */
  damageAtEnd(path: string): DamagedDataError | null {
    const { watermark, hasForeignEpoch } = this.continuity;
    const { tails } = this;
    const zxid = this.last ?? -1;
    const endsWithSnapshot = tails.length === 0 && this.continuity.gapAtEnd(zxid)?.through === watermark?.zxid;
    const logAlone = new LogContinuity({ watermark: endsWithSnapshot ? null : watermark, hasForeignEpoch });
    return damageAtEnd(logAlone, { path, zxid, timeMs: this.#timeMs, tails });
  }
}
