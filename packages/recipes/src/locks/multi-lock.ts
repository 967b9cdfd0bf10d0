import type { CallOptions, Transaction, WaitOptions, ZooKeeper } from "@vivarium/client";
import { guarded } from "../core/guarded.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import type { LockOptions } from "../core/lock-internals.ts";
import { Lock } from "./lock.ts";
import { Mutex } from "./mutex.ts";

/**
 * The held locks of a {@link MultiLock}.
 *
 * @example
 * const locks = await new MultiLock(zk, ["/locks/a", "/locks/b"]).acquire();
 * console.log(locks.handles.map(({ token }) => token));
 * await locks.release();
 */
export class MultiLockHandle implements AsyncDisposable {
  /** One handle for each distinct path, sorted by path. */
  readonly handles: readonly LockHandle[];
  /** Aborted when any of the locks is lost. */
  readonly signal: AbortSignal;
  readonly #zk: ZooKeeper;

  /** @internal */
  constructor(zk: ZooKeeper, handles: readonly LockHandle[]) {
    this.#zk = zk;
    this.handles = handles;
    this.signal = firstOf(handles.map(({ signal }) => signal));
  }

  /** Whether all locks are still held. */
  get isHeld(): boolean {
    return this.handles.every(({ isHeld }) => isHeld);
  }

  /** Commits writes only if all locks are still held; see {@link LockHandle.guard}. */
  async guard<Results extends readonly unknown[]>(
    build: (tx: Transaction) => Transaction<Results>,
    options?: CallOptions,
  ): Promise<Results> {
    for (const handle of this.handles) handle.assertHeld();
    const paths = this.handles.map(({ path }) => path);
    return guarded(this.#zk, paths, build, options);
  }

  /** Releases all locks; see {@link LockHandle.release}. */
  async release(): Promise<void> {
    await Promise.all(this.handles.map((handle) => handle.release()));
  }

  /** Calls `release`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/**
 * Acquires several mutexes as one, like Curator's `InterProcessMultiLock`. They are acquired in path order, which
 * prevents deadlocks between callers. One timeout covers all of them, and a failed attempt releases those it acquired.
 *
 * @example
 * const accounts = new MultiLock(zk, ["/locks/alice", "/locks/bob"]);
 * await accounts.run((locks) => locks.guard((tx) => tx.setData("/alice", "0").setData("/bob", "10")));
 */
export class MultiLock extends Lock<MultiLockHandle> {
  readonly #zk: ZooKeeper;
  readonly #mutexes: readonly Mutex[];

  /** Sends no request. `options` apply to each {@link Mutex}. */
  constructor(zk: ZooKeeper, paths: readonly string[], options: LockOptions = {}) {
    super();
    this.#zk = zk;
    this.#mutexes = [...new Set(paths)].sort().map((path) => new Mutex(zk, path, options));
  }

  protected async take({ signal, timeoutMs }: WaitOptions = {}, waits: boolean): Promise<MultiLockHandle | null> {
    const { clock } = this.#zk.environment;
    const endMs = clock.monotonicMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
    const handles: LockHandle[] = [];
    let multiHandle: MultiLockHandle | null = null;
    try {
      for (const mutex of this.#mutexes) {
        const options = { signal, timeoutMs: endMs - clock.monotonicMs() };
        const handle = await (waits ? mutex.acquire(options) : mutex.tryAcquire(options));
        if (handle === null) return null;
        handles.push(handle);
      }
      // An earlier lock may have been lost while waiting for a later one.
      for (const handle of handles) handle.assertHeld();
      multiHandle = new MultiLockHandle(this.#zk, handles);
      return multiHandle;
    } finally {
      if (multiHandle === null) await Promise.all(handles.map((handle) => handle.release()));
    }
  }
}

/**
 * Returns a signal that aborts when any of `signals` does. AbortSignal.any is avoided, because it keeps its source
 * signals in memory on Node.js 20.
 */
function firstOf(signals: readonly AbortSignal[]): AbortSignal {
  const controller = new AbortController();
  for (const signal of signals) {
    signal.addEventListener("abort", () => controller.abort(signal.reason), { once: true, signal: controller.signal });
  }
  return controller.signal;
}
