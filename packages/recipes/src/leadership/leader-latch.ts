import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { bindToCaller, type Deadline } from "@vivarium/client/internal";
import { untilAborted } from "../core/abort.ts";
import { checkFunction } from "../core/arguments.ts";
import { callListener, type ErrorSource } from "../core/background-errors.ts";
import { Lifecycle } from "../core/lifecycle.ts";
import type { LockHandle } from "../locking/index.ts";
import type { ElectionKind } from "./election.ts";
import { type LeaderOptions, LeaderSelector } from "./leader-selector.ts";

export const LATCH: ElectionKind = { recipe: "LeaderLatch", names: { curator: { candidate: "latch-" } } };

/**
 * Takes part in a leader election in the background and reports whether this process is the leader.
 *
 * Compatible with Curator's `LeaderLatch` on the same path.
 *
 * @example
 * const latch = await new LeaderLatch(zk, "/leader/report").start();
 * const leadership = await latch.waitForLeadership();
 * await leadership.guard((tx) => tx.setData("/report", "done"));
 * await latch.close();
 */
export class LeaderLatch implements AsyncDisposable {
  /** The underlying election. Use it to list candidates, watch the leader, or request a handover. */
  readonly election: LeaderSelector;
  /**
   * Resolves after `close`. Rejects with the error that ended the candidacy, such as a `SessionExpiredError` if the
   * session is not renewed. That error is also passed to `onError`.
   */
  readonly ended: Promise<void>;
  readonly #source: ErrorSource;
  readonly #lifecycle: Lifecycle;
  readonly #listeners = new Map<unknown, (leadership: LockHandle | null) => void>();
  #leadership: LockHandle | null = null;

  /**
   * Sends no request. Call `start` or `waitForLeadership` to join the election.
   * @throws TypeError if an argument is invalid or the format is not supported
   */
  constructor(zk: ZooKeeper, path: string, options: LeaderOptions = {}) {
    this.election = new LeaderSelector(zk, path, options, LATCH);
    this.#source = { zk, recipe: LATCH.recipe, path, onError: bindToCaller(options.onError) };
    this.#lifecycle = new Lifecycle(this.#source, (stop, started) => this.#run(stop, started));
    this.ended = this.#lifecycle.ended;
  }

  /**
   * Joins the election, and rejoins whenever leadership is lost. Resolves when this process is the leader or a waiting
   * candidate. If its health check fails, it resolves without joining, and joins after recovery. If every pending call
   * times out or is aborted, the latch leaves the election until the next call.
   * @throws AbortError, RequestTimeoutError, NoAuthError, MissingChrootError, SessionExpiredError, RecipeClosedError
   */
  start(options: WaitOptions = {}): Promise<this> {
    return this.#lifecycle.start(options, this);
  }

  /**
   * Whether this process is the leader. Accurate even right after a process pause. Corresponds to Curator's
   * `hasLeadership`.
   */
  get isLeader(): boolean {
    return this.#leadership?.isHeld === true && !this.#lifecycle.hasEnded;
  }

  /** The handle for guarded writes and the fencing token, or null if this process is not the leader. */
  get leadership(): LockHandle | null {
    return this.isLeader ? this.#leadership : null;
  }

  /**
   * Registers a listener that receives the handle when this process gains leadership, and null when it loses it. If the
   * listener throws or rejects, the error is passed to `onError` and the candidacy continues.
   * @returns A function that removes the listener.
   * @throws TypeError if `listener` is not a function
   */
  onChange(listener: (leadership: LockHandle | null) => void): () => void {
    checkFunction("onChange: the listener", listener);
    this.#listeners.set(listener, bindToCaller(listener));
    return () => this.#listeners.delete(listener);
  }

  /**
   * Starts the latch and waits until this process is the leader. A latch that has joined the election remains a
   * candidate after an abort or a timeout. Corresponds to Curator's `await`.
   * @throws The same errors as {@link LeaderLatch.start}.
   */
  async waitForLeadership(options: WaitOptions = {}): Promise<LockHandle> {
    let leadership: LockHandle | null = null;
    const isLeader = (): boolean => {
      leadership = this.leadership;
      return leadership !== null;
    };
    // After a jump of the clock, a term that has not ended counts as held again once a server responds.
    const confirm = (deadline: Deadline): Promise<unknown> | undefined =>
      this.#leadership?.hasEnded === false ? deadline.retry((limits) => this.#source.zk.sync("/", limits)) : undefined;
    await this.#lifecycle.until(options, "waitForLeadership", isLeader, confirm);
    return leadership as unknown as LockHandle;
  }

  /**
   * Leaves the election. Resolves once another candidate can take over, or during an outage when the session may have
   * expired. The latch leaves the election in the background after an abort or a timeout.
   * @throws AbortError, RequestTimeoutError, or NoAuthError if the ACL denies deleting the leader's node
   */
  close(options: WaitOptions = {}): Promise<void> {
    return this.#lifecycle.close(options);
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(stop: AbortSignal, started: () => void): Promise<void> {
    const lead = async (leadership: LockHandle, termEnded: AbortSignal): Promise<void> => {
      this.#setLeadership(leadership);
      // This also wakes `waitForLeadership`.
      started();
      await untilAborted(termEnded);
      this.#setLeadership(null);
    };
    const resign = (leadership: LockHandle): Promise<void> => leadership.startRelease();
    await this.election.participate({ lead, resign, onWaiting: started }, stop);
    await this.election.cleanedUp();
  }

  #setLeadership(leadership: LockHandle | null): void {
    this.#leadership = leadership;
    for (const listener of [...this.#listeners.values()]) callListener(this.#source, listener, leadership);
  }
}
