import { Fifo } from "@vivarium/core/base";
import type { Stat } from "@vivarium/core/protocol";
import type { WaitOptions } from "./deadline.ts";
import { withoutChroot } from "./operations.ts";
import { callError, SIGNATURES, throwIfError } from "./signatures.ts";
import type { GapEvent, LostEvent, NodeEvent, WatchEvent, WatchListener } from "./watch-event.ts";
import { WatchPosition } from "./watch-position.ts";
import type { PersistentWatcher, Watcher } from "./watch-registry.ts";

/** Adapts the `watch` listener of a read. It strips the chroot from event paths. */
export class OneShotWatch implements Watcher {
  readonly #listener: WatchListener;
  readonly #chrootLength: number;

  constructor(listener: WatchListener, chrootLength: number) {
    this.#listener = listener;
    this.#chrootLength = chrootLength;
  }

  deliver(type: NodeEvent["type"], path: string, zxid: number | null): void {
    callListener(this.#listener, { type, path: withoutChroot(path, this.#chrootLength), zxid });
  }

  lose(path: string, reason: LostEvent["reason"]): void {
    callListener(this.#listener, { type: "lost", path: withoutChroot(path, this.#chrootLength), zxid: null, reason });
  }
}

/** Calls a listener. Its exceptions are rethrown asynchronously, so that they cannot break the session. */
function callListener(listener: WatchListener, event: WatchEvent | LostEvent): void {
  try {
    listener(event);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

export interface WatchSettings {
  /** The path including the chroot. */
  fullPath: string;
  chrootLength: number;
  recursive: boolean;
  /** The `since` option of `addWatch`. */
  since?: number | undefined;
  /** The maximum number of buffered events. On overflow they are replaced by one `gap`. */
  maxQueuedEvents: number;
  listener: WatchListener | undefined;
  /** Removes the watch from the session. */
  remove: (watch: PersistentWatch, options: WaitOptions) => Promise<void>;
  /** Called when the watch is closed or lost. */
  onEnd: () => void;
  /** Creates the error that the iterator throws when the session ends. */
  lostError: (reason: LostEvent["reason"], path: string) => Error;
}

interface PendingNext {
  resolve(result: IteratorResult<WatchEvent, undefined>): void;
  reject(error: Error): void;
}

const DONE: IteratorReturnResult<undefined> = { done: true, value: undefined };

/**
 * A persistent watch, returned by `zk.addWatch()`. Iterate over it to receive events. Leaving the loop, calling `close`
 * or disposing of it removes the watch from the server. It also ends when the client terminates.
 * @example
 * for await (const event of await zk.addWatch("/config")) {
 *   if (event.type === "deleted") break;
 * }
 */
export interface Watch extends AsyncIterableIterator<WatchEvent, undefined>, AsyncDisposable {
  /** The watched path, relative to the chroot. */
  readonly path: string;
  /** Whether all descendants are watched too. */
  readonly recursive: boolean;
  /** Whether the watch was closed or its session has ended. */
  readonly closed: boolean;
  /**
   * Every event up to this zxid has been given to the listener or returned by `next`, or was covered by a `gap`. Pass it
   * as `since` to continue later. The last transaction's events may then be delivered again, because the watch cannot
   * know that a transaction has no more events until the server sends something newer.
   */
  readonly zxid: number;
  /**
   * Returns the next event, or `done` after `close`.
   * @throws {@link SessionExpiredError} or {@link AuthFailedError} if the session has ended.
   */
  next(): Promise<IteratorResult<WatchEvent, undefined>>;
  /** Removes the watch. A `for await` loop calls this when it exits early. */
  return(): Promise<IteratorReturnResult<undefined>>;
  /**
   * Removes the watch. No event is delivered after the call. It waits for the server only while the client is connected,
   * and succeeds even if the server no longer has the watch.
   * @throws {@link AbortError} or {@link RequestTimeoutError} if `options` ends the wait. The watch is still removed.
   */
  close(options?: WaitOptions): Promise<void>;
  /** Returns the watch itself. Concurrent loops share one event queue. */
  [Symbol.asyncIterator](): this;
}

/** Delivers the session's events for one persistent watch to an iterator or a listener. */
export class PersistentWatch implements Watch, PersistentWatcher {
  readonly position: WatchPosition;
  readonly #settings: WatchSettings;
  /** The buffered events, each with the watch's position before it. */
  readonly #events = new Fifo<{ event: WatchEvent; afterZxid: number }>();
  readonly #consumers = new Fifo<PendingNext>();
  /** Whether the node exists, as far as this watch knows. */
  #exists: boolean | undefined;
  #lastZxid = 0;
  #closed = false;
  /** The position at which the watch ended. */
  #endZxid: number | undefined;
  #error: Error | undefined;

  constructor(settings: WatchSettings) {
    this.#settings = settings;
    this.position = new WatchPosition(settings.since);
  }

  get fullPath(): string {
    return this.#settings.fullPath;
  }

  get recursive(): boolean {
    return this.#settings.recursive;
  }

  get path(): string {
    return withoutChroot(this.fullPath, this.#settings.chrootLength);
  }

  get closed(): boolean {
    return this.#closed;
  }

  get zxid(): number {
    return this.#events.peek()?.afterZxid ?? this.#endZxid ?? this.position.zxid;
  }

  // --- called by the consumer

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<WatchEvent, undefined>> {
    const event = this.#events.shift()?.event;
    if (event !== undefined) return Promise.resolve({ done: false, value: event });
    if (this.#error !== undefined) return Promise.reject(this.#error);
    if (this.#closed) return Promise.resolve(DONE);
    return new Promise((resolve, reject) => this.#consumers.push({ resolve, reject }));
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    await this.close();
    return DONE;
  }

  async close(options: WaitOptions = {}): Promise<void> {
    // biome-ignore lint/complexity/noArguments: surplus arguments must be rejected.
    throwIfError(callError(SIGNATURES.closeWatch, arguments.length, options));
    if (this.#closed) return;
    this.#endZxid = this.zxid;
    this.#end();
    this.#events.takeAll();
    await this.#settings.remove(this, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #end(): void {
    this.#closed = true;
    this.#endZxid ??= this.position.zxid;
    this.#settings.onEnd();
    for (const consumer of this.#consumers.takeAll()) {
      if (this.#error === undefined) consumer.resolve(DONE);
      else consumer.reject(this.#error);
    }
  }

  // --- called by the session

  deliver(type: NodeEvent["type"], path: string, zxid: number | null): void {
    if (zxid !== null && zxid > this.#lastZxid) this.#lastZxid = zxid;
    if (path === this.fullPath && type !== "childrenChanged") this.#exists = type !== "deleted";
    this.#push({ type, path: withoutChroot(path, this.#settings.chrootLength), zxid });
  }

  missed(sinceZxid: number, reason: GapEvent["reason"]): void {
    this.#exists = undefined;
    this.#push({ type: "gap", path: this.path, zxid: sinceZxid, reason });
  }

  setExistence(exists: boolean): void {
    this.#exists ??= exists;
  }

  reconcile(stat: Stat | null, sinceZxid: number): void {
    const since = Math.max(sinceZxid, this.#lastZxid);
    const existed = this.#exists;
    const path = this.fullPath;
    if (stat === null) {
      if (existed === true) this.deliver("deleted", path, null);
      return;
    }
    if (stat.czxid > since) {
      if (existed === true) this.deliver("deleted", path, null);
      this.deliver("created", path, stat.czxid);
    } else if (stat.mzxid > since) {
      this.deliver("dataChanged", path, stat.mzxid);
    }
    if (stat.pzxid > since && stat.pzxid !== stat.czxid) this.deliver("childrenChanged", path, stat.pzxid);
    this.#exists = true;
  }

  lose(_path: string, reason: LostEvent["reason"]): void {
    if (this.#closed) return;
    const { listener } = this.#settings;
    if (listener !== undefined) callListener(listener, { type: "lost", path: this.path, zxid: null, reason });
    else if (reason !== "closed") this.#error = this.#settings.lostError(reason, this.path);
    this.#end();
  }

  #push(event: WatchEvent): void {
    if (this.#closed) return;
    const { listener, maxQueuedEvents } = this.#settings;
    if (listener !== undefined) {
      callListener(listener, event);
      return;
    }
    const consumer = this.#consumers.shift();
    if (consumer !== undefined) consumer.resolve({ done: false, value: event });
    else if (this.#events.length < maxQueuedEvents) this.#events.push({ event, afterZxid: this.position.zxid });
    else this.#overflow();
  }

  /** Replaces all buffered events with one `gap`, because the consumer has to read again anyway. */
  #overflow(): void {
    const { zxid } = this;
    this.#events.takeAll();
    this.#events.push({ event: { type: "gap", path: this.path, zxid, reason: "overflow" }, afterZxid: zxid });
  }
}
