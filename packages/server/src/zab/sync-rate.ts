/** The default of the setting `syncMinBytesPerSecond`. */
const SYNC_MIN_BYTES_PER_SECOND = 64 << 10;
/** Loading a tree from the local disk must be this many times as fast as a sync: 4 MiB per second by default. */
const RELOAD_RATE_FACTOR = 64;

/**
 * The minimum rate of a sync. It turns the timeout of a sync from a limit on its duration into a limit on how far it
 * may fall behind that rate: transferred bytes postpone the deadline by the time that they may take.
 *
 * A sync that stops therefore times out, and so does one that trickles. One that keeps the rate never does.
 */
export class SyncRate {
  readonly #minBytesPerSecond: number;

  /** @param minBytesPerSecond 0 accepts any progress */
  constructor(minBytesPerSecond = SYNC_MIN_BYTES_PER_SECOND) {
    this.#minBytesPerSecond = minBytesPerSecond;
  }

  /** The time that `bytes` may take. */
  durationMs(bytes: number): number {
    return bytes === 0 ? 0 : (1000 * bytes) / this.#minBytesPerSecond;
  }

  /** The time that a learner may take to reload a tree whose snapshot has `bytes`. */
  reloadDurationMs(bytes: number): number {
    return this.durationMs(bytes) / RELOAD_RATE_FACTOR;
  }

  /**
   * Returns the deadline after `bytes` more have been transferred.
   *
   * @param latestMs the current time plus the timeout. A fast start does not pay for a later stall.
   */
  postpone(deadlineMs: number, { bytes, latestMs }: { bytes: number; latestMs: number }): number {
    return Math.min(latestMs, deadlineMs + this.durationMs(bytes));
  }
}
