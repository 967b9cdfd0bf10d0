import { ErrorCode, RequestTimeoutError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { withDeadline } from "@vivarium/client/internal";
import { serverClockOf } from "../core/server-clock.ts";
import { AtomicValue } from "./atomic-value.ts";
import { decimal } from "./numbers.ts";

/** Options for {@link RateLimiter}. All processes must use the same values. */
export interface RateLimiterOptions {
  /** The number of permits per `perMs` milliseconds. */
  limit: number;
  /** The length of the period in milliseconds. Default 1000. */
  perMs?: number | undefined;
  /** The number of permits available at once after an idle period. Default: `limit`. */
  burst?: number | undefined;
}

/**
 * Microseconds per millisecond. The node stores microseconds, so that an interval can be shorter than a millisecond.
 */
const MICROS = 1000;

/**
 * A rate limiter shared by all processes, based on the generic cell rate algorithm (GCRA, a leaky bucket).
 *
 * The node stores the theoretical arrival time: when all permits granted so far will have drained at the steady rate.
 * Each permit advances it by one interval, and the caller waits until it is within the burst allowance. Times come from
 * the leader's clock, so clock skew between clients has no effect.
 *
 * @see https://en.wikipedia.org/wiki/Generic_cell_rate_algorithm
 * @example
 * const limiter = new RateLimiter(zk, "/limits/api", { limit: 100, perMs: 1000 });
 * await limiter.acquire(1, { timeoutMs: 5000 });
 */
export class RateLimiter {
  readonly #zk: ZooKeeper;
  readonly #arrivalTime: AtomicValue<number>;
  readonly #stepMicros: number;
  readonly #burst: number;

  /**
   * Sends no request.
   * @throws TypeError if an option is not a positive finite number
   */
  constructor(zk: ZooKeeper, path: string, { limit, perMs = 1000, burst = limit }: RateLimiterOptions) {
    for (const [name, value] of Object.entries({ limit, perMs, burst })) {
      if (!(value > 0 && value < Number.POSITIVE_INFINITY))
        throw new TypeError(`${name} is ${value}; it must be more than 0`);
    }
    this.#zk = zk;
    this.#arrivalTime = new AtomicValue(zk, path, { codec: decimal, initial: 0 });
    this.#stepMicros = Math.max(1, Math.round((perMs * MICROS) / limit));
    this.#burst = burst;
  }

  /**
   * Takes the permits and returns true if they are available now. Otherwise returns false.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  async tryAcquire(permits = 1, options: WaitOptions = {}): Promise<boolean> {
    return (await this.#take(permits, 0, options)) === 0;
  }

  /**
   * Waits for the permits. Callers are served in the order of their reservations.
   * @throws RequestTimeoutError immediately, without taking permits, if the wait would exceed `timeoutMs`
   * @throws AbortError, in which case the permits may have been consumed
   * @throws The same errors as {@link AtomicValue.update}.
   */
  async acquire(permits = 1, options: WaitOptions = {}): Promise<void> {
    const { path } = this.#arrivalTime;
    const { timeoutMs = Number.POSITIVE_INFINITY, signal } = options;
    const waitMs = await this.#take(permits, timeoutMs, options);
    if (waitMs === null) {
      const detail = `${permits} permits are not available within ${timeoutMs} ms; none were taken`;
      throw new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op: "acquire", path, detail });
    }
    await withDeadline(this.#zk, { signal }, { op: "acquire", path }, (deadline) => deadline.sleep(waitMs));
  }

  /**
   * Reserves permits and returns the wait in milliseconds. Reserves nothing and returns null if it would exceed
   * `maxWaitMs`.
   */
  async #take(permits: number, maxWaitMs: number, options: WaitOptions): Promise<number | null> {
    if (!(Number.isSafeInteger(permits) && permits > 0))
      throw new TypeError(`permits is ${permits}; it must be 1 or more`);
    const nowMicros = (await serverClockOf(this.#zk).nowMs()) * MICROS;
    let waitMs: number | null = null;
    await this.#arrivalTime.update((arrivalTime) => {
      const next = Math.max(arrivalTime, nowMicros) + permits * this.#stepMicros;
      const wait = Math.max(0, next - nowMicros - this.#burst * this.#stepMicros) / MICROS;
      waitMs = wait <= maxWaitMs ? wait : null;
      return waitMs === null ? arrivalTime : next;
    }, options);
    return waitMs;
  }
}
