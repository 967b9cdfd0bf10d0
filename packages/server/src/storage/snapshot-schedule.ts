import type { Random } from "@vivarium/core/runtime";
import type { StorageConfig } from "./storage-config.ts";

const TWO_POW_32 = 0x1_0000_0000;
/** Apache's minimum snapCount. */
const MIN_SNAP_COUNT = 2;
/** The largest random increase of snapLogRatio, as a fraction of it. */
const RATIO_SPREAD = 0.2;

export type ScheduleConfig = Pick<
  StorageConfig,
  "snapCount" | "snapSizeLimitInKb" | "snapLogRatio" | "isSnapSizeLimitStrict"
>;

/** An amount of transaction log. */
export interface LogAmount {
  txns: number;
  bytes: number;
}

/**
 * Decides when the log is rolled and when a snapshot is due.
 *
 * In Apache, both happen after snapCount transactions or snapSizeLimitInKb of log, however large the tree is. Here a
 * snapshot also waits until the log since the previous one has reached snapLogRatio times the size of the snapshot that
 * would be written. So snapshots add at most 1 / snapLogRatio bytes per byte of log, and the log that a restart replays
 * is proportional to the tree. The current size is used, not that of the last file, so that both bounds also hold for a
 * tree that grows or shrinks. The log is still rolled at Apache's interval, because readers scan a file from its start.
 *
 * The limits are randomized, so that the servers of an ensemble do not all take snapshots at the same time.
 */
export class SnapshotSchedule {
  readonly #config: ScheduleConfig;
  readonly #random: Random;
  readonly #snapshotBytes: () => number;
  #sinceSnapshot: LogAmount = { txns: 0, bytes: 0 };
  #sinceRoll: LogAmount = { txns: 0, bytes: 0 };
  #limit: LogAmount = { txns: 0, bytes: 0 };
  #ratio = 0;
  #isForced = false;

  /** @param snapshotBytes returns the uncompressed size of a snapshot of the current state */
  constructor(config: ScheduleConfig, random: Random, snapshotBytes: () => number) {
    this.#config = config;
    this.#random = random;
    this.#snapshotBytes = snapshotBytes;
    this.restart();
  }

  /** Starts a new interval. `logged` is the log that already follows the last snapshot. */
  restart(logged: LogAmount = { txns: 0, bytes: 0 }): void {
    const { snapCount, snapSizeLimitInKb, snapLogRatio } = this.#config;
    const halfCount = Math.floor(Math.max(snapCount, MIN_SNAP_COUNT) / 2);
    const halfBytes = snapSizeLimitInKb * 512;
    const fraction = this.#randomFraction();
    this.#limit = {
      txns: halfCount + Math.floor(fraction * halfCount),
      bytes: halfBytes > 0 ? halfBytes + Math.floor(this.#randomFraction() * halfBytes) : Number.POSITIVE_INFINITY,
    };
    this.#ratio = snapLogRatio * (1 + fraction * RATIO_SPREAD);
    this.#sinceSnapshot = { ...logged };
    this.#sinceRoll = { txns: 0, bytes: 0 };
    this.#isForced = false;
  }

  /** Makes a snapshot due at the next transaction. Called when a snapshot is abandoned. */
  makeDue(): void {
    this.#isForced = true;
  }

  /** Counts a logged transaction, and returns what is due after it. A snapshot stays due until `restart`. */
  count(bytes: number): "nothing" | "roll" | "snapshot" {
    add(this.#sinceSnapshot, bytes);
    add(this.#sinceRoll, bytes);
    if (this.#isSnapshotDue()) return "snapshot";
    if (!exceeds(this.#sinceRoll, this.#limit)) return "nothing";
    this.#sinceRoll = { txns: 0, bytes: 0 };
    return "roll";
  }

  #isSnapshotDue(): boolean {
    if (this.#isForced) return true;
    const logged = this.#sinceSnapshot;
    if (!exceeds(logged, this.#limit)) return false;
    if (this.#config.isSnapSizeLimitStrict && logged.bytes > this.#limit.bytes) return true;
    return logged.bytes >= this.#ratio * this.#snapshotBytes();
  }

  #randomFraction(): number {
    return this.#random.int(TWO_POW_32) / TWO_POW_32;
  }
}

function add(amount: LogAmount, txnBytes: number): void {
  amount.txns++;
  amount.bytes += txnBytes;
}

function exceeds(amount: LogAmount, limit: LogAmount): boolean {
  return amount.txns > limit.txns || amount.bytes > limit.bytes;
}
