/** A history of the default size is the unit of the budget, unless the server has a larger one. */
const MIN_UNIT_BYTES = 16 << 20;

/**
 * The limits, in units. Skipping a whole history costs one unit, and decoding it costs nine. A connection's limits are
 * lower than the server's, so one client always leaves some of the budget to the others.
 */
const SERVER = { burst: 16, perSecond: 4 } as const;
const CONNECTION = { burst: 10, perSecond: 1 } as const;

class TokenBucket {
  readonly #capacity: number;
  readonly #perMs: number;
  #tokens: number;
  #filledAtMs: number;

  constructor(limits: { burst: number; perSecond: number }, unit: number, nowMs: number) {
    this.#capacity = limits.burst * unit;
    this.#perMs = (limits.perSecond * unit) / 1000;
    this.#tokens = this.#capacity;
    this.#filledAtMs = nowMs;
  }

  available(nowMs: number): number {
    this.#tokens = Math.min(this.#capacity, this.#tokens + (nowMs - this.#filledAtMs) * this.#perMs);
    this.#filledAtMs = nowMs;
    return this.#tokens;
  }

  take(tokens: number): void {
    this.#tokens = Math.max(0, this.#tokens - tokens);
  }
}

/** Limits the work that a server spends on watch replay over time. Work is measured in bytes of skipped records. */
export class ReplayBudget {
  readonly #unitBytes: number;
  readonly #nowMs: () => number;
  readonly #server: TokenBucket;
  readonly #connections = new WeakMap<object, TokenBucket>();

  /** @param historyBytes The `watchHistoryBytes` setting. */
  constructor(historyBytes: number, nowMs: () => number) {
    this.#unitBytes = Math.max(MIN_UNIT_BYTES, historyBytes);
    this.#nowMs = nowMs;
    this.#server = new TokenBucket(SERVER, this.#unitBytes, nowMs());
  }

  /** Returns the work that a connection may cause now. */
  available(connection: object): number {
    const nowMs = this.#nowMs();
    const own = this.#connections.get(connection) ?? new TokenBucket(CONNECTION, this.#unitBytes, nowMs);
    this.#connections.set(connection, own);
    return Math.min(own.available(nowMs), this.#server.available(nowMs));
  }

  /** Records work that followed a call of `available`. */
  charge(connection: object, weight: number): void {
    this.#server.take(weight);
    this.#connections.get(connection)?.take(weight);
  }
}
