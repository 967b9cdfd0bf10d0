/** The default of the setting `syncMinBytesPerSecond`. */
const SYNC_MIN_BYTES_PER_SECOND = 64 << 10;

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

  /**
   * Returns the deadline after `bytes` more have been transferred.
   *
   * @param latestMs the current time plus the timeout. A fast start does not pay for a later stall.
   */
  postpone(deadlineMs: number, { bytes, latestMs }: { bytes: number; latestMs: number }): number {
    return Math.min(latestMs, deadlineMs + this.durationMs(bytes));
  }
}
