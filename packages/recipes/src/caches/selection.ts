import { ClosedError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { Deadline } from "@vivarium/client/internal";
import { checkFunction } from "../core/arguments.ts";
import { RecipeClosedError } from "../core/errors.ts";
import type { Lifecycle } from "../core/lifecycle.ts";

/** The parts of a cache that a selection needs. */
export interface SelectionSource {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly lifecycle: Lifecycle;
  /** Returns the number of views published so far. */
  views(): number;
  /** Registers a callback for every view, including the first, and returns a function that removes it. */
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

  /** Use {@link Cache.select} to create a selection. @internal */
  constructor(source: SelectionSource, choose: () => S) {
    this.#source = source;
    this.#choose = choose;
  }

  /**
   * Returns the current value, which stays identical (`===`) until it changes. Before the first view, it is computed
   * from an empty cache.
   */
  readonly getSnapshot = (): S => {
    const views = this.#source.views();
    if (views !== this.#views) {
      const next = this.#choose();
      if (this.#views === -1 || !isSame(next, this.#value)) this.#value = next;
      this.#views = views;
    }
    return this.#value as S;
  };

  /**
   * Calls `listener` whenever the value changes, and starts the cache if necessary. Returns a function that
   * unsubscribes. An error of the listener, or of the selector on a later view, is passed to the cache's `onError`.
   * @throws TypeError if `listener` is not a function
   */
  readonly subscribe = (listener: () => void): (() => void) => {
    checkFunction("subscribe: the listener", listener);
    let last = this.getSnapshot();
    this.#source.lifecycle.startInBackground();
    return this.#source.onView(() => {
      const value = this.getSnapshot();
      if (Object.is(value, last)) return undefined;
      last = value;
      return listener();
    });
  };

  /**
   * Starts the cache if necessary, and yields the current value and then each new value. Rapid changes are coalesced.
   * Ends when `signal` is aborted, the loop exits, or the cache or the client is closed.
   * @throws RequestTimeoutError when `timeoutMs` has elapsed since the iteration began
   * @throws The error of the selector, or the error that ended the cache.
   */
  async *values(options: WaitOptions = {}): AsyncGenerator<S, void, undefined> {
    const { zk, path, views } = this.#source;
    const deadline = new Deadline(zk, options, { op: "values", path });
    let last: { value: S } | undefined;
    try {
      for (let seenViews = 0; await this.#waitForView(seenViews, deadline, options);) {
        seenViews = views();
        const value = this.getSnapshot();
        if (last !== undefined && Object.is(last.value, value)) continue;
        last = { value };
        yield value;
      }
    } finally {
      deadline.stop();
    }
  }

  /** Waits until more than `seenViews` views have been published. Returns false if the iteration ends normally. */
  async #waitForView(seenViews: number, deadline: Deadline, { signal }: WaitOptions): Promise<boolean> {
    const { lifecycle, views } = this.#source;
    const hasNewView = (): boolean => views() > seenViews;
    try {
      deadline.check();
      if (!hasNewView()) await lifecycle.until({ signal: deadline.signal }, "values", hasNewView);
      return true;
    } catch (error) {
      if (signal?.aborted === true) return false;
      deadline.check();
      if (error instanceof RecipeClosedError || error instanceof ClosedError) return false;
      throw error;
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
  if (!isNode(a) || !isNode(b)) return false;
  // Zxids can repeat in a replaced ensemble, so they do not prove that the data is the same.
  return a.path === b.path && a.czxid === b.czxid && a.mzxid === b.mzxid && isSame(a.data, b.data);
}

function isNode(value: object): value is { path: string; czxid: number; mzxid: number; data?: unknown } {
  return "path" in value && "czxid" in value && "mzxid" in value;
}
