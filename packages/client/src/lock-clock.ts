/**
 * The shortest session timeout that is enough both for the `syncLimit` of the sample zoo.cfg and for a leader election.
 * The other constants are fractions of the session timeout.
 */
export const MIN_LOCK_TIMEOUT_MS = 30_000;
/** How long a partitioned server may still respond after its last report to the leader: `syncLimit` + 1 ticks. */
const MAX_UNREPORTED = 2 / 5;
/** The bounds for how long a lock lasts after the last answered request. The lower one leaves time for an election. */
const MIN_SILENCE = 1 / 5;
const MAX_SILENCE = 1 / 2;
/** The least time that a holder gets to stop its work. */
const MARGIN = 1 / 30;
/**
 * The ping intervals. A gap between requests shortens a lock that is acquired soon afterwards, and so does a late response.
 * A client without a lock therefore pings more often too, especially if it reads its responses late.
 */
const PING_INTERVAL = { holder: 1 / 40, lagging: 1 / 10, idle: 1 / 4 };
/** A client lags if its last response took this long. */
const MIN_LAG = 1 / 15;
/** Requests that are closer together than this are not remembered, which bounds the list of unreported ones. */
const RESOLUTION = 1 / 120;

/**
 * Tracks how long the holder of a lock can rely on its session if its server may be partitioned from the quorum.
 *
 * Such a server keeps responding until `syncLimit`, but the leader counts the timeout from the last request that the
 * server has reported. A request therefore counts only once the server has kept responding for longer than that.
 *
 * @see docs/internals/lock-timing.md
 */
export class LockClock {
  /** The number of locks that the client holds. */
  locks = 0;
  #timeoutMs = 0;
  /** When the last answered request was sent. */
  #sentMs = 0;
  #isLagging = false;
  /** When the last request was sent that the leader must know of. */
  #reportedMs = 0;
  /** The answered requests since then, oldest first. */
  #unreported: { readonly sentMs: number; readonly answeredMs: number }[] = [];

  /** A handshake counts at once, because the leader itself creates or validates the session. */
  recordHandshake(timeoutMs: number, sentMs: number): void {
    this.#timeoutMs = timeoutMs;
    this.#sentMs = sentMs;
    this.#reportedMs = sentMs;
    this.#unreported = [];
  }

  recordAck(sentMs: number, answeredMs: number): void {
    if (sentMs <= this.#sentMs) return;
    this.#sentMs = sentMs;
    this.#isLagging = answeredMs - sentMs >= MIN_LAG * this.#timeoutMs;
    const unreported = this.#unreported;
    while (unreported[0] !== undefined && unreported[0].answeredMs <= sentMs - MAX_UNREPORTED * this.#timeoutMs) {
      this.#reportedMs = unreported[0].sentMs;
      unreported.shift();
    }
    const previousMs = unreported.at(-1)?.sentMs ?? this.#reportedMs;
    if (sentMs >= previousMs + RESOLUTION * this.#timeoutMs) unreported.push({ sentMs, answeredMs });
  }

  /** When a holder must stop unless another request is answered. Infinity if the session timeout is too short. */
  get stopAtMs(): number {
    const timeoutMs = this.#timeoutMs;
    if (timeoutMs < MIN_LOCK_TIMEOUT_MS) return Number.POSITIVE_INFINITY;
    const earliestMs = this.#sentMs + MIN_SILENCE * timeoutMs;
    const latestMs = this.#sentMs + MAX_SILENCE * timeoutMs;
    return Math.min(latestMs, Math.max(earliestMs, this.#reportedMs + (1 - MARGIN) * timeoutMs));
  }

  /** When a client without an unanswered ping must ping. Infinity if the session timeout is too short. */
  get pingAtMs(): number {
    if (this.#timeoutMs < MIN_LOCK_TIMEOUT_MS) return Number.POSITIVE_INFINITY;
    const { holder, lagging, idle } = PING_INTERVAL;
    const withoutLock = this.#isLagging ? lagging : idle;
    return this.#sentMs + (this.locks > 0 ? holder : withoutLock) * this.#timeoutMs;
  }
}
