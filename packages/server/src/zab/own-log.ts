import type { Zxid } from "@vivarium/core/protocol";

/**
 * Decides when a leader gives way because it cannot flush its own log. It does so only if a quorum without it has logged
 * the same proposals. Otherwise the storage may be shared, and no other leader would do better.
 */
export class OwnLog {
  readonly #limitMs: number;
  #lastAppended: Zxid = -1;
  #lastFlushed: Zxid = -1;
  /** The time of the last flush, or of the first append after it if nothing was waiting. */
  #progressMs = 0;
  /** The last proposal at the time when the log had made no progress for `#limitMs`; null before that. */
  #stuckThrough: Zxid | null = null;
  #wasReplaceable = false;

  /** @param limitMs syncLimit, in milliseconds */
  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  appended(zxid: Zxid, nowMs: number): void {
    if (this.#lastFlushed >= this.#lastAppended) this.#progressMs = nowMs;
    this.#lastAppended = zxid;
  }

  flushed(zxid: Zxid, nowMs: number): void {
    this.#lastFlushed = zxid;
    this.#progressMs = nowMs;
    this.#stuckThrough = null;
    this.#wasReplaceable = false;
  }

  /** The last proposal that the leader has flushed, or Infinity if it has flushed all of them. */
  get flushedThrough(): Zxid {
    return this.#lastFlushed >= this.#lastAppended ? Number.POSITIVE_INFINITY : this.#lastFlushed;
  }

  /**
   * Call this every half tick. The condition must be true twice in a row, because when shared storage returns, the
   * followers may flush a moment before the leader.
   *
   * @param haveOthersLogged whether a quorum without the leader has logged all proposals up to a zxid
   */
  shouldStepDown(nowMs: number, haveOthersLogged: (zxid: Zxid) => boolean): boolean {
    if (this.#lastFlushed >= this.#lastAppended || nowMs - this.#progressMs < this.#limitMs) return false;
    this.#stuckThrough ??= this.#lastAppended;
    const wasReplaceable = this.#wasReplaceable;
    this.#wasReplaceable = haveOthersLogged(this.#stuckThrough);
    return wasReplaceable && this.#wasReplaceable;
  }
}
