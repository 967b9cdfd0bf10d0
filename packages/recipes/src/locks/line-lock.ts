import type { WaitOptions } from "@vivarium/client";
import type { Contest, Entry } from "../core/contest.ts";
import type { Handle } from "../core/handle.ts";
import type { Contender } from "../core/holder.ts";
import { Lock } from "./lock.ts";

/** Options for acquiring a {@link FairLock}. */
export interface AcquireOptions extends WaitOptions {
  /** A held handle of the same lock, for reentrant acquisition. The new handle shares its node without waiting. */
  within?: Handle | undefined;
}

/**
 * A lock that is granted in FIFO order. It is the base class of {@link Mutex} and both halves of a
 * {@link ReadWriteLock}.
 *
 * @example
 * const lock: FairLock = new ReadWriteLock(zk, "/locks/table").write;
 * console.log(await lock.contenders());
 */
export class LineLock<Kind extends string = string> extends Lock<Handle, AcquireOptions> {
  readonly #internals: Contest<Kind>;
  readonly #entry: Entry<Kind>;

  /** Use {@link Mutex} or {@link ReadWriteLock} to create a lock. */
  constructor(internals: Contest<Kind>, entry: Entry<Kind>) {
    super();
    this.#internals = internals;
    this.#entry = entry;
  }

  /** The path of the lock. */
  get path(): string {
    return this.#internals.queue.path;
  }

  protected async take({ within, ...options }: AcquireOptions = {}, waits: boolean): Promise<Handle | null> {
    if (within === undefined) return this.#internals.enter(this.#entry, options, waits);
    const { queue } = this.#internals;
    const name = within.path.startsWith(`${queue.path}/`) ? within.path.slice(queue.path.length + 1) : "";
    if (queue.names.parse(name)?.kind !== this.#entry.kind)
      throw new TypeError(`within holds ${within.path}, not this lock`);
    return within.share();
  }

  /** Returns the holders and waiters in queue order. The first one holds the lock. */
  contenders(): Promise<Contender<Kind>[]> {
    return this.#internals.contenders();
  }

  /** Asks the holder to release the lock by aborting its `revocationSignal`. Returns false if the lock is free. */
  revoke(): Promise<boolean> {
    return this.#internals.askFirst();
  }
}
