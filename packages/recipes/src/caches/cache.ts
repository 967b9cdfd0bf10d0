/** What all caches have in common: when they are there, how old they are, how one hears of news, and their end. */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Patience } from "@vivarium/client/internal";
import type { NodeChange } from "./changes/differences.ts";
import { type CacheOptions, Mirror } from "./mirror.ts";
import { Selection } from "./selection.ts";

/** Called after each new view with what changed; not for the first view. A node that was deleted and made again is told as both. */
export type CacheListener = (changes: readonly NodeChange[]) => void;

export abstract class Cache<T> implements AsyncDisposable {
  readonly path: string;
  readonly #zk: ZooKeeper;
  protected readonly mirror: Mirror<T>;
  readonly #listeners = new Set<CacheListener>();
  readonly #viewers = new Set<() => void>();
  /** How many views there have been. @internal */
  views = 0;
  #running: Promise<void> | undefined;

  protected constructor(zk: ZooKeeper, path: string, depth: number, options: CacheOptions<T>) {
    this.#zk = zk;
    this.path = path;
    this.mirror = new Mirror(zk, path, { ...options, depth, onView: (changes) => this.#tell(changes) });
  }

  /** Begins to fill the cache, if nobody has yet. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = this.mirror.run().finally(() => this.#tellViewers());
    // Who does not look at it sees that the cache gets old.
    this.#running.catch(() => undefined);
  }

  /** Settles when the cache gets no news any more: after `close`, or rejected when the client has no session any more. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  /** Starts, and resolves when the first view is there. @throws AbortError, RequestTimeoutError; the error of `ended` */
  async ready(options: WaitOptions = {}): Promise<this> {
    this.start();
    if (this.views > 0) return this;
    const patience = new Patience(this.#zk, options, { op: "ready", path: this.path });
    let stop = (): void => undefined;
    const begun = new Promise<void>((resolve, reject) => {
      stop = this.onView(() => {
        if (this.views > 0) resolve();
      });
      this.ended.then(() => reject(new Error(`the cache of ${this.path} is closed`)), reject);
    });
    try {
      await patience.wait(begun);
      return this;
    } finally {
      stop();
      patience.stop();
    }
  }

  /** The cache is the tree as it was after this transaction; 0 before the first view. */
  get zxid(): number {
    return this.mirror.zxid;
  }

  /** True while nothing is known to have changed since, and the connection is there. */
  get isCurrent(): boolean {
    return this.mirror.isCurrent;
  }

  /**
   * For how long the tree may already have been another one, in milliseconds: with a connection never more than the time since
   * the server's last sign of life; without one it grows. Infinity before the first view.
   */
  get staleMs(): number {
    return this.mirror.staleMs;
  }

  /** Nodes without data, by path: a CodecError for what the codec refuses, a NoAuthError for what may not be read. */
  get problems(): ReadonlyMap<string, Error> {
    return this.mirror.problems;
  }

  /** Returns the way to stop. */
  onChange(listener: CacheListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Called for each view, the first one too, and at the end. @internal */
  onView(viewer: () => void): () => void {
    this.#viewers.add(viewer);
    return () => this.#viewers.delete(viewer);
  }

  /**
   * Something that is made of the cache and followed by itself: `select((cache) => cache.get("/a")?.data)`. For React's
   * `useSyncExternalStore`, for signals, and for loops; see Selection.
   */
  select<S>(choose: (cache: this) => S): Selection<S> {
    return new Selection(this, () => choose(this));
  }

  /** Stops following; what is in the cache stays as it is. */
  async close(): Promise<void> {
    this.mirror.stop();
    await this.#running?.catch(() => undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #tell(changes: readonly NodeChange[]): void {
    this.views++;
    if (changes.length > 0) for (const listener of [...this.#listeners]) safely(() => listener(changes));
    this.#tellViewers();
  }

  #tellViewers(): void {
    for (const viewer of [...this.#viewers]) safely(viewer);
  }
}

/** A listener that throws must not stop the cache: its error surfaces as an uncaught one, as with the client's. */
function safely(call: () => void): void {
  try {
    call();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
