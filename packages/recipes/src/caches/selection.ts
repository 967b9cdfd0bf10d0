/**
 * A part of a cache that is followed by itself. It changes only when its own value does, and gives the same object until then.
 *
 *   const port = useSyncExternalStore(selection.subscribe, selection.getSnapshot);      React
 *   selection.subscribe(() => signal.set(selection.getSnapshot()));                     signals
 *   for await (const value of selection) …                                              loops
 */
export interface SelectionSource {
  readonly path: string;
  readonly ended: Promise<void>;
  start(): void;
  /** How many views there have been. */
  readonly views: number;
  onView(viewer: () => void): () => void;
}

export class Selection<S> implements AsyncIterable<S> {
  readonly #source: SelectionSource;
  readonly #choose: () => S;
  #value: S | undefined;
  /** How many views there had been when #value was made. */
  #views = -1;

  constructor(source: SelectionSource, choose: () => S) {
    this.#source = source;
    this.#choose = choose;
  }

  /** The value now: the same one, by `===`, until it changes. Before the first view it is made of an empty cache. */
  readonly getSnapshot = (): S => {
    const { views } = this.#source;
    if (views !== this.#views) {
      const next = this.#choose();
      if (this.#views === -1 || !isSame(next, this.#value)) this.#value = next;
      this.#views = views;
    }
    return this.#value as S;
  };

  /** Calls whenever the value has changed; begins to fill the cache if nobody has yet. Returns the way to stop. */
  readonly subscribe = (listener: () => void): (() => void) => {
    let told = this.getSnapshot();
    this.#source.start();
    return this.#source.onView(() => {
      const value = this.getSnapshot();
      if (value === told) return;
      told = value;
      listener();
    });
  };

  /**
   * The value as soon as there is a first view, and again after each change; of changes in quick succession only the last.
   * Ends when `signal` fires, when the loop is left, and when the cache is closed.
   * @throws the error of the cache's end
   */
  async *values({ signal }: { signal?: AbortSignal | undefined } = {}): AsyncGenerator<S, void, undefined> {
    const source = this.#source;
    source.start();
    let isOver = false;
    let wake = (): void => undefined;
    const end = (): void => {
      isOver = true;
      wake();
    };
    const stop = source.onView(() => wake());
    signal?.addEventListener("abort", end, { once: true });
    source.ended.then(end, end);
    try {
      for (let told: { value: S } | undefined; signal?.aborted !== true; ) {
        const value = this.getSnapshot();
        if (source.views > 0 && (told === undefined || told.value !== value)) {
          told = { value };
          yield value;
          continue;
        }
        if (isOver) return await source.ended;
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    } finally {
      stop();
      signal?.removeEventListener("abort", end);
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<S, void, undefined> {
    return this.values();
  }
}

/** Lists, bytes and nodes are made anew each time: two are the same if their parts are. */
function isSame(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((each, at) => isSame(each, b[at]));
  return isNode(a) && isNode(b) && a.path === b.path && a.czxid === b.czxid && a.mzxid === b.mzxid;
}

function isNode(value: object): value is { path: string; czxid: number; mzxid: number } {
  return "path" in value && "czxid" in value && "mzxid" in value;
}
