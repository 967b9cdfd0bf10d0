import { TokenBucket } from "@vivarium/core/base";

/** A history of the default size is the unit of the budget, unless the server has a larger one. */
const MIN_UNIT_BYTES = 16 << 20;

/**
 * The limits, in units. Skipping a whole history costs one unit, and decoding it costs nine. A connection's limits are
 * lower than the server's, so one client always leaves some of the budget to the others.
 */
const SERVER = { burst: 16, perSecond: 4 } as const;
const CONNECTION = { burst: 10, perSecond: 1 } as const;

/** A watch replay of this much history is always served, because it is cheaper than the reload that follows a gap. */
const FREE_BYTES = 16 << 10;

interface Account {
  readonly bucket: TokenBucket;
  /** Work that has been taken from the buckets and not done yet. */
  prepaid: number;
}

/**
 * Limits the work that a server spends on watch replay over time. Work is measured in bytes of skipped records.
 *
 * A watch replay pays for its whole scan at its first page. Otherwise clients that reconnect together would spend the budget
 * on their first pages, and none would finish.
 */
export class WatchReplayBudget {
  readonly #unitBytes: number;
  readonly #nowMs: () => number;
  readonly #server: TokenBucket;
  readonly #accounts = new WeakMap<object, Account>();

  /** @param historyBytes The `watchHistoryBytes` setting. */
  constructor(historyBytes: number, nowMs: () => number) {
    this.#unitBytes = Math.max(MIN_UNIT_BYTES, historyBytes);
    this.#nowMs = nowMs;
    this.#server = this.#newBucket(SERVER, nowMs());
  }

  /** Whether a connection may read a page of a watch replay that has `remainingBytes` of history left to scan. */
  admit(connection: object, remainingBytes: number): boolean {
    const nowMs = this.#nowMs();
    const account = this.#accounts.get(connection) ?? { bucket: this.#newBucket(CONNECTION, nowMs), prepaid: 0 };
    this.#accounts.set(connection, account);
    if (account.prepaid > 0) return true;
    account.bucket.refill(nowMs);
    this.#server.refill(nowMs);
    const available = Math.min(account.bucket.tokens, this.#server.tokens);
    if (available < remainingBytes) return remainingBytes <= FREE_BYTES;
    this.#take(account, remainingBytes);
    account.prepaid = remainingBytes;
    return true;
  }

  /** Records the work of an admitted page. Decoding can make it exceed what was paid. */
  charge(connection: object, weight: number): void {
    const account = this.#accounts.get(connection);
    if (account === undefined || account.prepaid === 0) return;
    this.#take(account, Math.max(0, weight - account.prepaid));
    account.prepaid = Math.max(0, account.prepaid - weight);
  }

  #newBucket({ burst, perSecond }: { burst: number; perSecond: number }, nowMs: number): TokenBucket {
    return new TokenBucket({ capacity: burst * this.#unitBytes, perSecond: perSecond * this.#unitBytes }, nowMs);
  }

  #take(account: Account, tokens: number): void {
    account.bucket.take(tokens);
    this.#server.take(tokens);
  }
}
