import type { Clock } from "@vivarium/client";

/** The error of an attempt that is not stored in ZooKeeper yet. */
export interface UnrecordedFailure {
  readonly error: unknown;
}

interface Skip {
  readonly untilMs: number;
  readonly delayMs: number;
  readonly failure?: UnrecordedFailure | undefined;
}

const FIRST_DELAY_MS = 1000;
const MAX_DELAY_MS = 30_000;

/** The entries, by path, that one queue object passes over, so that they do not block the entries behind them. */
export class SkippedEntries {
  readonly #clock: Clock;
  readonly #skips = new Map<string, Skip>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#skips.size;
  }

  paths(): Iterable<string> {
    return this.#skips.keys();
  }

  /** Skips an entry for good, because it cannot be decoded or accessed. */
  skip(path: string): void {
    this.#skips.set(path, { untilMs: Number.POSITIVE_INFINITY, delayMs: MAX_DELAY_MS });
  }

  /** Skips an entry for a time that doubles with each call, because it cannot be rewritten at a quota. */
  postpone(path: string, failure = this.failureOf(path)): void {
    const previous = this.#skips.get(path);
    const delayMs = previous === undefined ? FIRST_DELAY_MS : Math.min(2 * previous.delayMs, MAX_DELAY_MS);
    this.#skips.set(path, { untilMs: this.#clock.monotonicMs() + delayMs, delayMs, failure });
  }

  failureOf(path: string): UnrecordedFailure | undefined {
    return this.#skips.get(path)?.failure;
  }

  /** Returns how much longer an entry is skipped: 0 if it is not, and Infinity if it is skipped for good. */
  remainingMs(path: string): number {
    const skip = this.#skips.get(path);
    return skip === undefined ? 0 : Math.max(0, skip.untilMs - this.#clock.monotonicMs());
  }

  /** Forgets an entry that no longer exists. */
  delete(path: string): void {
    this.#skips.delete(path);
  }
}
