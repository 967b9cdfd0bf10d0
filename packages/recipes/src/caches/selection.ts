export interface SelectionSource {
  readonly path: string;
  readonly ended: Promise<void>;
  start(): void;
  /** The number of views published so far. */
  readonly views: number;
  onView(listener: () => void): () => void;
}

/**
 * An observable value derived from a cache; see {@link Cache.select}. Its identity is stable until it changes.
 *
 * It works with React (`useSyncExternalStore(selection.subscribe, selection.getSnapshot)`), with signal libraries, and
 * in `for await` loops.
 *
 * @example
 * const cache = new TreeCache(zk, "/config", { codec: text });
 * const port = cache.select((view) => view.get("/config/port")?.data);
 * for await (const value of port) console.log(value);
 */
export class CacheSelection<S> implements AsyncIterable<S> {
  readonly #source: SelectionSource;
  readonly #choose: () => S;
  #value: S | undefined;
  /** The view count at which #value was computed. */
  #views = -1;

  /** Use {@link Cache.select} to create a selection. */
  constructor(source: SelectionSource, choose: () => S) {
    this.#source = source;
    this.#choose = choose;
  }

  /**
   * Returns the current value, which stays identical (`===`) until it changes. Before the first view, it is computed
   * from an empty cache.
   */
  readonly getSnapshot = (): S => {
    const { views } = this.#source;
    if (views !== this.#views) {
      const next = this.#choose();
      if (this.#views === -1 || !isSame(next, this.#value)) this.#value = next;
      this.#views = views;
    }
    return this.#value as S;
  };

  /**
   * Calls `listener` whenever the value changes, and starts the cache if necessary. Returns a function that
   * unsubscribes.
   */
  readonly subscribe = (listener: () => void): (() => void) => {
    let last = this.getSnapshot();
    this.#source.start();
    return this.#source.onView(() => {
      const value = this.getSnapshot();
      if (value === last) return;
      last = value;
      listener();
    });
  };

  /**
   * Yields the value of the first view and then each new value. Rapid changes are coalesced. Ends when `signal` is
   * aborted, the loop exits, or the cache is closed.
   * @throws The error that {@link Cache.ended} rejects with.
   */
  async *values({ signal }: { signal?: AbortSignal | undefined } = {}): AsyncGenerator<S, void, undefined> {
    const source = this.#source;
    source.start();
    let isEnded = false;
    let wake = (): void => undefined;
    const end = (): void => {
      isEnded = true;
      wake();
    };
    const stop = source.onView(() => wake());
    signal?.addEventListener("abort", end, { once: true });
    source.ended.then(end, end);
    try {
      for (let last: { value: S } | undefined; signal?.aborted !== true; ) {
        const value = this.getSnapshot();
        if (source.views > 0 && (last === undefined || last.value !== value)) {
          last = { value };
          yield value;
          continue;
        }
        if (isEnded) return await source.ended;
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    } finally {
      stop();
      signal?.removeEventListener("abort", end);
    }
  }

  /** Calls `values`, for use with `for await`. */
  [Symbol.asyncIterator](): AsyncGenerator<S, void, undefined> {
    return this.values();
  }
}

/** Compares arrays, buffers and nodes by content, because selectors create new ones on each call. */
function isSame(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, at) => isSame(item, b[at]));
  return isNode(a) && isNode(b) && a.path === b.path && a.czxid === b.czxid && a.mzxid === b.mzxid;
}

function isNode(value: object): value is { path: string; czxid: number; mzxid: number } {
  return "path" in value && "czxid" in value && "mzxid" in value;
}
