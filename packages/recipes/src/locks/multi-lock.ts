import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { checkOptions, type Deadline, WAIT_OPTIONS } from "@vivarium/client/internal";
import { linkedAbortController } from "../core/abort.ts";
import { describeValue } from "../core/arguments.ts";
import type { ErrorSource } from "../core/background-errors.ts";
import { awaitCleanUp, awaitCleanUpBriefly } from "../core/clean-up.ts";
import type { TransactionCallback, TransactionResults } from "../core/transaction-callback.ts";
import { guarded, LOCK_OPTIONS, type LockHandle, LockInternals, type LockOptions } from "../locking/index.ts";
import { Lock } from "./lock.ts";
import { EXCLUSIVE, MUTEX_NAMES } from "./mutex.ts";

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
  readonly #source: ErrorSource;

  /** @internal */
  constructor(source: ErrorSource, handles: readonly LockHandle[]) {
    this.#source = source;
    this.handles = handles;
    this.signal = linkedAbortController(handles.map(({ signal }) => signal)).signal;
  }

  /** Whether all locks are still held. */
  get isHeld(): boolean {
    return this.handles.every(({ isHeld }) => isHeld);
  }

  /** Commits writes only if all locks are still held; see {@link LockHandle.guard}. */
  async guard<Returned>(
    build: TransactionCallback<Returned>,
    options?: WaitOptions,
  ): Promise<TransactionResults<Returned>> {
    for (const handle of this.handles) handle.assertHeld();
    const paths = this.handles.map(({ path }) => path);
    return guarded(this.#source.zk, paths, this.signal, build, options);
  }

  /** Releases all locks; see {@link LockHandle.release}. */
  release(options: WaitOptions = {}): Promise<void> {
    return awaitCleanUp(this.#source, "release", options, () => releaseAll(this.handles));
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
  readonly #source: ErrorSource;
  readonly #mutexes: readonly LockInternals<"lock">[];

  /**
   * Sends no request. `options` apply to each {@link Mutex}.
   * @param paths At least one path. Duplicates are ignored.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, paths: readonly string[], options: LockOptions = {}) {
    const recipe = "MultiLock";
    checkOptions(recipe, options, LOCK_OPTIONS);
    const sortedPaths = Array.isArray(paths) ? [...new Set(paths)].sort() : [];
    const mutexes = sortedPaths.map((path) => new LockInternals(zk, path, MUTEX_NAMES, { ...options, recipe }));
    const source = mutexes[0]?.queue;
    if (source === undefined) {
      const expected = 'a non-empty array, as in new MultiLock(zk, ["/locks/a", "/locks/b"])';
      throw new TypeError(`${recipe}: the paths are ${describeValue(paths)}; expected ${expected}`);
    }
    super(source, WAIT_OPTIONS);
    this.#source = source;
    this.#mutexes = mutexes;
  }

  /** @internal */
  protected async take(deadline: Deadline, waits: boolean): Promise<MultiLockHandle | null> {
    for (;;) {
      const handles: LockHandle[] = [];
      try {
        await this.#acquireInto(handles, deadline, waits);
      } catch (error) {
        for (const handle of handles) handle.releaseInBackground();
        throw error;
      }
      const hasAll = handles.length === this.#mutexes.length;
      if (hasAll && !handles.some(({ hasEnded }) => hasEnded)) return new MultiLockHandle(this.#source, handles);
      await deadline.wait(awaitCleanUpBriefly(this.#source, releaseAll(handles)));
      if (!hasAll) return null;
      // An earlier lock was lost while waiting for a later one. Starting over keeps the order that prevents deadlocks.
    }
  }

  /** Acquires the mutexes in order. If `waits` is false, stops at the first one that is not free. */
  async #acquireInto(handles: LockHandle[], deadline: Deadline, waits: boolean): Promise<void> {
    for (const mutex of this.#mutexes) {
      const handle = await mutex.acquire(EXCLUSIVE, deadline, waits);
      if (handle === null) return;
      handles.push(handle);
      // Reading `isHeld` starts watching the node, so that a deletion during a later wait is noticed.
      void handle.isHeld;
    }
  }
}

function releaseAll(handles: readonly LockHandle[]): Promise<unknown> {
  return Promise.all(handles.map((handle) => handle.startRelease()));
}
