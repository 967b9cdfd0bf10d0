import type { WaitOptions } from "@vivarium/client";
import type { Contender } from "../core/contender.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import type { LockInternals, LockMode } from "../core/lock-internals.ts";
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

  /** Use {@link Mutex} or {@link ReadWriteLock} to create a lock. */
  constructor(internals: LockInternals<Kind>, mode: LockMode<Kind>) {
    super();
    this.#internals = internals;
    this.#mode = mode;
  }

  /** The path of the lock. */
  get path(): string {
    return this.#internals.queue.path;
  }

  protected async take({ within, ...options }: AcquireOptions = {}, waits: boolean): Promise<LockHandle | null> {
    if (within === undefined) return this.#internals.enter(this.#mode, options, waits);
    const { queue } = this.#internals;
    const name = within.path.startsWith(`${queue.path}/`) ? within.path.slice(queue.path.length + 1) : "";
    if (queue.names.parse(name)?.kind !== this.#mode.kind)
      throw new TypeError(`within holds ${within.path}, not this lock`);
    return within.share();
  }

  /** Returns the holders and waiters in queue order. The first one holds the lock. */
  contenders(): Promise<Contender<Kind>[]> {
    return this.#internals.contenders();
  }

  /** Asks the holder to release the lock by aborting its `revocationSignal`. Returns false if the lock is free. */
  revoke(): Promise<boolean> {
    return this.#internals.revokeFirst();
  }
}
