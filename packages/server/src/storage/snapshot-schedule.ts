import type { Random } from "@vivarium/core/runtime";
import type { StorageConfig } from "./storage-config.ts";

const TWO_POW_32 = 0x1_0000_0000;
/** Apache's minimum snapCount. */
const MIN_SNAP_COUNT = 2;

/**
 * Decides when a snapshot is due: after snapCount transactions or snapSizeLimitInKb of log. Each limit is randomly
 * reduced by up to half, so that the servers of an ensemble do not all take snapshots at the same time.
 */
export class SnapshotSchedule {
  readonly #random: Random;
  readonly #halfCount: number;
  readonly #halfBytes: number;
  #txns = 0;
  #bytes = 0;
  #txnLimit = 0;
  #byteLimit = 0;

  constructor(config: Pick<StorageConfig, "snapCount" | "snapSizeLimitInKb">, random: Random) {
    this.#random = random;
    this.#halfCount = Math.floor(Math.max(config.snapCount, MIN_SNAP_COUNT) / 2);
    this.#halfBytes = config.snapSizeLimitInKb > 0 ? config.snapSizeLimitInKb * 512 : Number.POSITIVE_INFINITY;
    this.restart(0);
  }

  /** Starts a new interval. `txns` is the number of transactions already logged since the last snapshot. */
  restart(txns: number): void {
    this.#txns = txns;
    this.#bytes = 0;
    this.#txnLimit = this.#halfCount + this.#randomBelow(this.#halfCount);
    this.#byteLimit = this.#halfBytes + (Number.isFinite(this.#halfBytes) ? this.#randomBelow(this.#halfBytes) : 0);
  }

  /** Makes a snapshot due at the next transaction. Called when a snapshot is abandoned. */
  makeDue(): void {
    this.#txnLimit = 0;
  }

  /** Counts a logged transaction; true when a snapshot is due. */
  count(bytes: number): boolean {
    this.#txns++;
    this.#bytes += bytes;
    return this.#txns > this.#txnLimit || this.#bytes > this.#byteLimit;
  }

  #randomBelow(limit: number): number {
    return Math.floor((this.#random.int(TWO_POW_32) / TWO_POW_32) * limit);
  }
}
