/**
 * So many in so much time, of all processes together (GCRA, the leaky bucket as a meter). The node has one number: the moment at
 * which everything that was permitted so far has passed at the steady rate. Whoever wants a permit moves it on by one step, and
 * waits until the moment is no further ahead than the burst that is allowed.
 *
 * All by the servers' clock, so that one wrong clock does not hold up everybody.
 * @see https://en.wikipedia.org/wiki/Generic_cell_rate_algorithm
 */
import { ErrorCode, RequestTimeoutError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { patiently } from "@vivarium/client/internal";
import { serverClockOf } from "../core/server-clock.ts";
import { AtomicValue } from "./atomic-value.ts";
import { decimal } from "./numbers.ts";

export interface RateLimiterOptions {
  /** How many permits there are in `perMs` milliseconds, from 1; the same for all. */
  limit: number;
  /** Default 1000. */
  perMs?: number | undefined;
  /** How many may come at once after a quiet time. Default: `limit`. */
  burst?: number | undefined;
}

/** The node has microseconds, so that steps may be less than a millisecond. */
const MICROS = 1000;

export class RateLimiter {
  readonly #zk: ZooKeeper;
  readonly #passedAt: AtomicValue<number>;
  readonly #stepMicros: number;
  readonly #burst: number;

  constructor(zk: ZooKeeper, path: string, { limit, perMs = 1000, burst = limit }: RateLimiterOptions) {
    for (const [name, value] of Object.entries({ limit, perMs, burst })) {
      if (!(value > 0 && value < Number.POSITIVE_INFINITY))
        throw new TypeError(`${name} is ${value}; it must be more than 0`);
    }
    this.#zk = zk;
    this.#passedAt = new AtomicValue(zk, path, { codec: decimal, initial: 0 });
    this.#stepMicros = Math.max(1, Math.round((perMs * MICROS) / limit));
    this.#burst = burst;
  }

  /** True, and taken, if there are so many permits now. @throws as `AtomicValue.update` */
  async tryAcquire(permits = 1, options: WaitOptions = {}): Promise<boolean> {
    return (await this.#take(permits, 0, options)) === 0;
  }

  /**
   * Waits for so many permits, one after the other with all who ask. Who would have to wait for longer than `timeoutMs` is told
   * at once, and takes none.
   * @throws RequestTimeoutError; AbortError, after which the permits may be used up; as `AtomicValue.update`
   */
  async acquire(permits = 1, options: WaitOptions = {}): Promise<void> {
    const { path } = this.#passedAt;
    const { timeoutMs = Number.POSITIVE_INFINITY, signal } = options;
    const waitMs = await this.#take(permits, timeoutMs, options);
    if (waitMs === null) {
      const detail = `no ${permits} permits within ${timeoutMs} ms; none were taken`;
      throw new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op: "acquire", path, detail });
    }
    await patiently(this.#zk, { signal }, { op: "acquire", path }, (patience) => patience.sleep(waitMs));
  }

  /** Milliseconds to wait; null, and nothing taken, if that is more than `mostMs`. */
  async #take(permits: number, mostMs: number, options: WaitOptions): Promise<number | null> {
    if (!(Number.isSafeInteger(permits) && permits > 0))
      throw new TypeError(`permits is ${permits}; it must be 1 or more`);
    const nowMicros = (await serverClockOf(this.#zk).nowMs()) * MICROS;
    let waitMs: number | null = null;
    await this.#passedAt.update((passedAt) => {
      const next = Math.max(passedAt, nowMicros) + permits * this.#stepMicros;
      const wait = Math.max(0, next - nowMicros - this.#burst * this.#stepMicros) / MICROS;
      waitMs = wait <= mostMs ? wait : null;
      return waitMs === null ? passedAt : next;
    }, options);
    return waitMs;
  }
}
