/** A smaller difference between the two clocks is noise, or is covered by the time that a lock holder gets to stop. */
const MIN_JUMP_MS = 250;

/**
 * Tracks how long the machine may have slept since a server last confirmed the session.
 *
 * On Linux and macOS, the monotonic clock stands still while the machine sleeps, and the wall clock then jumps forward. An
 * operator or NTP can cause the same jump, so it proves nothing. It is only a reason to ask the server.
 */
export class SleepDetector {
  /** The sum of the forward jumps that no response has yet shown to be harmless. */
  unconfirmedMs = 0;
  /** The wall clock minus the monotonic clock, at the previous reading. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #noticedAtMs = 0;

  recordClocks(wallMs: number, nowMs: number): void {
    const jumpMs = wallMs - nowMs - this.#offsetMs;
    this.#offsetMs = wallMs - nowMs;
    if (jumpMs < MIN_JUMP_MS) return;
    this.unconfirmedMs += jumpMs;
    this.#noticedAtMs = nowMs;
  }

  /** Records a response. One to an earlier request may have waited in the socket during the sleep, so it does not count. */
  recordAck(sentMs: number): void {
    if (sentMs > this.#noticedAtMs) this.unconfirmedMs = 0;
  }

  /** When a client without an unanswered ping must ping. */
  get pingAtMs(): number {
    return this.unconfirmedMs > 0 ? this.#noticedAtMs + 1 : Number.POSITIVE_INFINITY;
  }
}
