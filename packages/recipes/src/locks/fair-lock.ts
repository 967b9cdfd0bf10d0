import type { WaitOptions } from "@vivarium/client";
import { type Deadline, WAIT_OPTIONS } from "@vivarium/client/internal";
import { describeValue } from "../core/arguments.ts";
import { type Contender, LockHandle, type LockInternals, type LockMode, type WaitQueue } from "../locking/index.ts";
import { Lock } from "./lock.ts";

/** Options for acquiring a {@link FairLock}. */
export interface AcquireOptions extends WaitOptions {
  /** A held handle of the same lock, for reentrant acquisition. The new handle shares its node without waiting. */
  within?: LockHandle | undefined;
}

/**
 * A lock that is granted in FIFO order. It is the base class of {@link Mutex} and both halves of a
 * {@link ReadWriteLock}.
 *
 * @example
 * const lock: FairLock = new ReadWriteLock(zk, "/locks/table").write;
 * console.log(await lock.contenders());
 */
export class FairLock<Kind extends string = string> extends Lock<LockHandle, AcquireOptions> {
  readonly #internals: LockInternals<Kind>;
  readonly #mode: LockMode<Kind>;

  /** Use {@link Mutex} or {@link ReadWriteLock} to create a lock. @internal */
  constructor(internals: LockInternals<Kind>, mode: LockMode<Kind>) {
    super(internals.queue, { ...WAIT_OPTIONS, within: true });
    this.#internals = internals;
    this.#mode = mode;
  }

  /** The path of the lock. */
  get path(): string {
    return this.#internals.queue.path;
  }

  /** @internal */
  protected async take(deadline: Deadline, waits: boolean, { within }: AcquireOptions): Promise<LockHandle | null> {
    if (within === undefined) return this.#internals.acquire(this.#mode, deadline, waits);
    checkHandle("within", within, this.#internals, this.#mode.kind);
    return within.share();
  }

  /**
   * Returns the holders and waiters in queue order. The first one holds the lock.
   * @throws AbortError, RequestTimeoutError, ForeignNodeError, MissingChrootError, NoAuthError
   */
  contenders(options?: WaitOptions): Promise<Contender<Kind>[]> {
    return this.#internals.contenders(options);
  }

  /**
   * Asks the holder to release the lock by aborting its `revocationSignal`. Returns false if the lock is free.
   * @throws The same errors as {@link FairLock.contenders}.
   */
  revoke(options?: WaitOptions): Promise<boolean> {
    return this.#internals.revokeFirst(options);
  }
}

/**
 * Checks that an argument is a handle of the given lock and client.
 * @throws TypeError
 */
export function checkHandle(what: string, handle: unknown, { queue }: { queue: WaitQueue }, kind: string): void {
  if (!(handle instanceof LockHandle)) {
    throw new TypeError(`${what} is ${describeValue(handle)}; expected the handle that "await lock.acquire()" returns`);
  }
  const { queue: heldQueue, ownNode } = handle.held;
  if (heldQueue.zk !== queue.zk) throw new TypeError(`${what} was acquired by another client`);
  if (heldQueue.path !== queue.path || ownNode.kind !== kind) {
    throw new TypeError(`${what} holds ${handle.path}, not this lock; expected a "${kind}" handle of ${queue.path}`);
  }
}
