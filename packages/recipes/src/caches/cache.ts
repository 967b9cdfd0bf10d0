import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { bindToCaller } from "@vivarium/client/internal";
import { checkFunction, checkRecipeArguments } from "../core/arguments.ts";
import { callListener, type ErrorSource } from "../core/background-errors.ts";
import { withBoundDecode } from "../core/codec.ts";
import { Lifecycle } from "../core/lifecycle.ts";
import { isMarker } from "../core/markers.ts";
import { type CacheOptions, checkCacheOptions } from "./cache-options.ts";
import type { NodeChange } from "./changes/differences.ts";
import { Mirror, type MirrorOptions } from "./mirror.ts";
import { CacheSelection } from "./selection.ts";

/**
 * A listener that receives the changes each time a cache publishes a new view (a copy of the cached nodes). It is not
 * called for the initial load. A node that was deleted and re-created is reported as a deletion and a creation. The
 * creation of a parent precedes those of its children. The list is empty if the only change is that the view has become
 * consistent; see {@link Cache.isConsistent}.
 */
export type CacheListener = (changes: readonly NodeChange[]) => void;

/**
 * The base class of all caches. It provides the life cycle, status and change notification.
 *
 * A cache exposes a sequence of views. Each view is a copy of the cached nodes as of one zxid, unless they change too
 * fast for that; see {@link Cache.isConsistent}.
 *
 * @example
 * const cache: Cache<Buffer | null> = new TreeCache(zk, "/config");
 * await cache.start();
 * cache.onChange((changes) => console.log(cache.zxid, changes));
 * await cache.close();
 */
export abstract class Cache<T> implements AsyncDisposable {
  /** The path of the cache's root node. */
  readonly path: string;
  /**
   * Settles when the cache stops updating. Resolves after `close`. Rejects with the error that ended the cache, such as
   * a `SessionExpiredError` if the session is not renewed. That error is also passed to `onError`.
   */
  readonly ended: Promise<void>;
  /** The in-memory copy behind the views. @internal */
  protected mirror: Mirror<T>;
  readonly #source: ErrorSource;
  readonly #lifecycle: Lifecycle;
  readonly #listeners = new Map<CacheListener, CacheListener>();
  readonly #viewListeners = new Set<() => void>();
  /** The number of views published so far. */
  #views = 0;

  /**
   * Creates a cache of the node at `path` and of `depth` levels below it.
   * @throws TypeError if an argument is invalid
   */
  protected constructor(zk: ZooKeeper, path: string, depth: number, options: CacheOptions<T>) {
    const recipe = new.target.name;
    checkRecipeArguments(recipe, zk, path);
    checkCacheOptions(recipe, options);
    const source: ErrorSource = { zk, recipe, path, onError: bindToCaller(options.onError) };
    const codec = options.codec && withBoundDecode(options.codec);
    const mirrorOptions: MirrorOptions<T> = {
      ...options,
      codec,
      depth,
      includes: (nodePath) => this.includes(nodePath),
    };
    this.path = path;
    this.#source = source;
    this.mirror = new Mirror(source, mirrorOptions);
    this.#lifecycle = new Lifecycle(source, (stop, started) => {
      // A cancelled start may still have reads in flight, so each attempt gets a mirror of its own.
      this.mirror = new Mirror(source, mirrorOptions);
      let wasInconsistent = false;
      return this.mirror.run(stop, (changes) => {
        const refusal = this.#views === 0 ? this.startProblem() : undefined;
        if (refusal !== undefined) return started(refusal);
        this.#views++;
        // This also wakes the loops of `values`.
        started();
        const { isConsistent } = this.mirror;
        if (changes.length > 0 || (wasInconsistent && isConsistent)) this.#notifyListeners(changes);
        wasInconsistent = !isConsistent;
        for (const listener of [...this.#viewListeners]) callListener(source, listener, undefined);
      });
    });
    this.ended = this.#lifecycle.ended;
  }

  /**
   * Starts the cache and resolves when it is loaded. During an outage it waits for a connection. It can be called again
   * at any time. If every pending call times out or is aborted, the cache stops loading until the next call.
   * @throws AbortError, RequestTimeoutError, MissingChrootError, RecipeClosedError, or the error that ended the cache
   */
  start(options: WaitOptions = {}): Promise<this> {
    return this.#lifecycle.start(options, this);
  }

  /** The zxid of the current view, or 0 before the first view. An inconsistent view may also have later changes. */
  get zxid(): number {
    return this.mirror.zxid;
  }

  /**
   * True while the client is connected, and the cache is loaded and has caught up after the last reconnection. Writes do
   * not make it false, so a health check can use it. It is false on a read-only server. It does not show whether the
   * connected server is behind its leader.
   */
  get isCurrent(): boolean {
    return this.mirror.isCurrent;
  }

  /**
   * True if the current view equals the cached nodes at `zxid`, and thus contains all of a transaction or none of it.
   * False before the first view, and if the nodes changed too fast to be read at one zxid. Each node then has a recent
   * value, but the values may be from different times. A consistent view follows at the latest when the writes pause.
   */
  get isConsistent(): boolean {
    return this.mirror.isConsistent;
  }

  /**
   * The errors of unreadable nodes, by path: a `CodecError` for invalid data, or a `NoAuthError` if access is denied.
   */
  get problems(): ReadonlyMap<string, Error> {
    return this.mirror.problems;
  }

  /**
   * Registers a change listener and returns a function that removes it. If the listener throws or rejects, the error is
   * passed to `onError` and the cache continues.
   * @throws TypeError if `listener` is not a function
   */
  onChange(listener: CacheListener): () => void {
    checkFunction("onChange: the listener", listener);
    this.#listeners.set(listener, bindToCaller(listener));
    return () => this.#listeners.delete(listener);
  }

  /**
   * Derives an observable value from the cache, for example `select((cache) => cache.get("/a")?.data)`. See
   * {@link CacheSelection}.
   * @throws TypeError if `choose` is not a function
   */
  select<S>(choose: (cache: this) => S): CacheSelection<S> {
    checkFunction("select: the selector", choose);
    const onView = (listener: () => void): (() => void) => {
      const bound = bindToCaller(listener);
      this.#viewListeners.add(bound);
      return () => this.#viewListeners.delete(bound);
    };
    const { zk, path } = this.#source;
    const source = { zk, path, lifecycle: this.#lifecycle, views: () => this.#views, onView };
    return new CacheSelection(
      source,
      bindToCaller(() => choose(this)),
    );
  }

  /**
   * Stops updating the cache and removes its watch. The last view remains readable. It does not wait for an outage to
   * end.
   * @throws AbortError, RequestTimeoutError; the cache is closed nevertheless
   */
  close(options: WaitOptions = {}): Promise<void> {
    return this.#lifecycle.close(options);
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Whether to cache the node at `path`, which lies below the root. By default, only other recipes' markers are omitted. */
  protected includes(path: string): boolean {
    return !isMarker(path);
  }

  /** Returns the error with which `start` rejects if the loaded nodes are unusable. @internal */
  protected startProblem(): Error | undefined {
    return undefined;
  }

  #notifyListeners(changes: readonly NodeChange[]): void {
    for (const listener of [...this.#listeners.values()]) callListener(this.#source, listener, changes);
  }
}
