export interface Expiring {
  /** The tick at which this entry expires, in milliseconds of the owner's clock; set by the queue. */
  dueMs: number;
  /** The entry does not expire before this time, regardless of later calls to `touch`; set by `keep`. */
  keptUntilMs: number;
}

/**
 * A queue of session or connection deadlines, bucketed by tick. Touching an entry is free while it stays in the same
 * bucket, and entries that expire together are found together.
 *
 * An entry expires between its timeout and one tick later, counted from its last touch.
 *
 * @see Apache's ExpiryQueue
 */
export class ExpiryQueue<T extends Expiring> {
  readonly #tickMs: number;
  readonly #buckets = new Map<number, Set<T>>();

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** Sets the entry's deadline to `timeoutMs` from now. */
  touch(entry: T, timeoutMs: number, nowMs: number): void {
    const dueMs = (Math.floor((nowMs + timeoutMs) / this.#tickMs) + 1) * this.#tickMs;
    if (dueMs === entry.dueMs) return;
    this.remove(entry);
    entry.dueMs = dueMs;
    const bucket = this.#buckets.get(dueMs);
    if (bucket === undefined) this.#buckets.set(dueMs, new Set([entry]));
    else bucket.add(entry);
  }

  /** Keeps the entry from expiring for at least `forMs`. It never shortens the deadline. */
  keep(entry: T, forMs: number, nowMs: number): void {
    entry.keptUntilMs = Math.max(entry.keptUntilMs, nowMs + forMs);
  }

  remove(entry: T): void {
    const bucket = this.#buckets.get(entry.dueMs);
    if (bucket === undefined) return;
    bucket.delete(entry);
    if (bucket.size === 0) this.#buckets.delete(entry.dueMs);
    entry.dueMs = 0;
  }

  /** Removes and returns up to `limit` entries that are due by `nowMs`, earliest first. */
  takeDue(nowMs: number, limit: number): T[] {
    const due: T[] = [];
    for (const dueMs of [...this.#buckets.keys()].filter((ms) => ms <= nowMs).sort((a, b) => a - b)) {
      for (const entry of this.#buckets.get(dueMs) ?? []) {
        if (due.length === limit) return due;
        this.remove(entry);
        if (entry.keptUntilMs > nowMs) this.touch(entry, entry.keptUntilMs - nowMs, nowMs);
        else due.push(entry);
      }
    }
    return due;
  }

  /**
   * The non-empty buckets in order, for the four-letter word `dump`.
   * @param offsetMs added to each time, to convert it to another clock
   */
  *sets(offsetMs = 0): Generator<readonly [dueMs: number, entries: ReadonlySet<T>]> {
    for (const dueMs of [...this.#buckets.keys()].sort((a, b) => a - b)) {
      yield [dueMs + offsetMs, this.#buckets.get(dueMs) as Set<T>];
    }
  }
}
