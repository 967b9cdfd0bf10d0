/** A smaller gain of the wall clock is noise, or is covered by the time that a lock holder gets to stop. */
const MIN_JUMP_MS = 100;
/** Orders a request after a jump, even if the clock shows the same time for both. */
const INSTANT_MS = 0.001;

/**
 * Notices when the machine may have slept. Locks and the recipes' estimate of the leader's clock depend on it.
 *
 * On Linux and macOS, the monotonic clock stands still while the machine sleeps (nodejs/node#47724), and the wall clock then
 * jumps forward. An operator or NTP can cause the same jump, so it proves nothing. It is only a reason to ask the server.
 */
export class SleepDetector {
  /** The number of forward jumps so far. */
  jumps = 0;
  /** The sum of the forward jumps that no response has yet shown to be harmless. */
  unconfirmedMs = 0;
  /** The send time that counts as after the last jump. Every request that is made from now on has at least this one. */
  afterJumpMs = Number.NEGATIVE_INFINITY;
  /** The smallest difference between the wall clock and the monotonic clock since the last jump, so small gains add up. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #noticedAtMs = 0;

  recordClocks(wallMs: number, nowMs: number): void {
    const offsetMs = wallMs - nowMs;
    const jumpMs = offsetMs - this.#offsetMs;
    if (jumpMs < 0) this.#offsetMs = offsetMs;
    else if (jumpMs > MIN_JUMP_MS) {
      this.#offsetMs = offsetMs;
      this.jumps++;
      this.unconfirmedMs += jumpMs;
      this.#noticedAtMs = nowMs;
      this.afterJumpMs = Math.max(nowMs, this.afterJumpMs) + INSTANT_MS;
    }
  }

  /** Records a response. One to an earlier request may have waited in the socket during the sleep, so it does not count. */
  recordAck(sentMs: number): void {
    if (sentMs >= this.afterJumpMs) this.unconfirmedMs = 0;
  }

  /** When a client without an unanswered ping must ping. */
  get pingAtMs(): number {
    return this.unconfirmedMs > 0 ? this.#noticedAtMs + 1 : Number.POSITIVE_INFINITY;
  }
}
