import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Deadline } from "@vivarium/client/internal";
import type { NodeChange } from "./changes/differences.ts";
import { type CacheOptions, Mirror } from "./mirror.ts";
import { CacheSelection } from "./selection.ts";

/**
 * A listener that receives the changes each time a cache publishes a new view (a consistent copy of the cached nodes).
 * It is not called for the initial load. A node that was deleted and re-created is reported as a deletion and a
 * creation.
 */
export type CacheListener = (changes: readonly NodeChange[]) => void;

/**
 * The base class of all caches. It provides the life cycle, staleness tracking and change notification.
 *
 * A cache exposes a sequence of views. Each view is a consistent copy of the cached nodes as of one zxid.
 *
 * @example
 * const cache: Cache<Buffer | null> = new TreeCache(zk, "/config");
 * await cache.ready();
 * cache.onChange((changes) => console.log(cache.zxid, changes));
 * await cache.close();
 */
export abstract class Cache<T> implements AsyncDisposable {
  /** The path of the cache's root node. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  /** The in-memory copy behind the views. */
  protected readonly mirror: Mirror<T>;
  readonly #listeners = new Set<CacheListener>();
  readonly #viewListeners = new Set<() => void>();
  /** The number of views published so far. @internal */
  views = 0;
  #running: Promise<void> | undefined;

  /** Creates a cache of the node at `path` and of `depth` levels below it. */
  protected constructor(zk: ZooKeeper, path: string, depth: number, options: CacheOptions<T>) {
    this.#zk = zk;
    this.path = path;
    this.mirror = new Mirror(zk, path, { ...options, depth, onView: (changes) => this.#publish(changes) });
  }

  /** Starts loading the cache in the background. Does nothing if it has already started. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = this.mirror.run().finally(() => this.#notifyViewListeners());
    // Avoid an unhandled rejection. Callers that ignore `ended` still see the failure through `isCurrent`.
    this.#running.catch(() => undefined);
  }

  /**
   * Settles when the cache stops updating. Resolves after `close`, and rejects if the session ends and is not renewed.
   */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  /**
   * Starts the cache and waits for the first view.
   * @throws AbortError, RequestTimeoutError, or the error that `ended` rejects with
   */
  async ready(options: WaitOptions = {}): Promise<this> {
    this.start();
    if (this.views > 0) return this;
    const deadline = new Deadline(this.#zk, options, { op: "ready", path: this.path });
    let stop = (): void => undefined;
    const firstView = new Promise<void>((resolve, reject) => {
      stop = this.onView(() => {
        if (this.views > 0) resolve();
      });
      this.ended.then(() => reject(new Error(`the cache of ${this.path} is closed`)), reject);
    });
    try {
      await deadline.wait(firstView);
      return this;
    } finally {
      stop();
      deadline.stop();
    }
  }

  /** The zxid of the current view, or 0 before the first view. */
  get zxid(): number {
    return this.mirror.zxid;
  }

  /** True while the client is connected and knows of no change that the view is missing. */
  get isCurrent(): boolean {
    return this.mirror.isCurrent;
  }

  /**
   * An upper bound on the staleness of the view, in milliseconds. While the cache is current, this is the time since
   * the last contact with the server. It grows while the client is disconnected, and is Infinity before the first view.
   */
  get staleMs(): number {
    return this.mirror.staleMs;
  }

  /**
   * The errors of unreadable nodes, by path: a `CodecError` for invalid data, or a `NoAuthError` if access is denied.
   */
  get problems(): ReadonlyMap<string, Error> {
    return this.mirror.problems;
  }

  /** Registers a change listener and returns a function that removes it. */
  onChange(listener: CacheListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Registers a callback for every view, including the first, and for the end of the cache. @internal */
  onView(listener: () => void): () => void {
    this.#viewListeners.add(listener);
    return () => this.#viewListeners.delete(listener);
  }

  /**
   * Derives an observable value from the cache, for example `select((cache) => cache.get("/a")?.data)`. See
   * {@link CacheSelection}.
   */
  select<S>(choose: (cache: this) => S): CacheSelection<S> {
    return new CacheSelection(this, () => choose(this));
  }

  /** Stops updating the cache. The last view remains readable. */
  async close(): Promise<void> {
    this.mirror.stop();
    await this.#running?.catch(() => undefined);
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #publish(changes: readonly NodeChange[]): void {
    this.views++;
    if (changes.length > 0) for (const listener of [...this.#listeners]) callListener(() => listener(changes));
    this.#notifyViewListeners();
  }

  #notifyViewListeners(): void {
    for (const listener of [...this.#viewListeners]) callListener(listener);
  }
}

/**
 * Calls a listener. An exception is rethrown as an uncaught one, as in the client, so that it cannot stop the cache.
 */
function callListener(call: () => void): void {
  try {
    call();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
