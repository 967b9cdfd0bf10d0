import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Deadline } from "@vivarium/client/internal";
import { untilAborted } from "../core/abort.ts";
import { isDeleteDenied } from "../core/errors.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import type { CandidateNames } from "./election.ts";
import { type LeaderOptions, LeaderSelector } from "./leader-selector.ts";

const NAMES: CandidateNames = { curator: { candidate: "latch-" } };

/**
 * Takes part in a leader election in the background and reports whether this process is the leader.
 *
 * Compatible with Curator's `LeaderLatch` on the same path.
 *
 * @example
 * const latch = new LeaderLatch(zk, "/leader/report");
 * const leadership = await latch.waitForLeadership();
 * await leadership.guard((tx) => tx.setData("/report", "done"));
 * await latch.close();
 */
export class LeaderLatch implements AsyncDisposable {
  /** The underlying election. Use it to list candidates, watch the leader, or request a handover. */
  readonly election: LeaderSelector;
  readonly #zk: ZooKeeper;
  readonly #stop = new AbortController();
  readonly #listeners = new Set<(leadership: LockHandle | null) => void>();
  #leadership: LockHandle | null = null;
  #ended: Promise<void> | undefined;

  /** Sends no request. Call `start` or `waitForLeadership` to join the election. */
  constructor(zk: ZooKeeper, path: string, options: LeaderOptions = {}) {
    this.#zk = zk;
    this.election = new LeaderSelector(zk, path, options, NAMES);
  }

  /** Joins the election, and rejoins whenever leadership is lost. Does nothing if it has already started. */
  start(): void {
    if (this.#ended !== undefined) return;
    const { signal } = this.#stop;
    this.#ended = this.election.run((leadership, stop) => this.#lead(leadership, stop), { signal });
    // Avoid an unhandled rejection. Callers that ignore `ended` still see the failure through `isLeader`.
    this.#ended.catch(() => undefined);
  }

  /**
   * Settles when the latch leaves the election. Resolves after `close`, and rejects if the session ends and is not
   * renewed.
   */
  get ended(): Promise<void> {
    return this.#ended ?? Promise.resolve();
  }

  async #lead(leadership: LockHandle, stop: AbortSignal): Promise<void> {
    this.#setLeadership(leadership);
    await untilAborted(stop);
    this.#setLeadership(null);
  }

  #setLeadership(leadership: LockHandle | null): void {
    this.#leadership = leadership;
    for (const listener of [...this.#listeners]) listener(leadership);
  }

  /** Whether this process is the leader. Accurate even right after a process pause. */
  get isLeader(): boolean {
    return this.#leadership?.isHeld === true;
  }

  /** The handle for guarded writes and the fencing token, or null if this process is not the leader. */
  get leadership(): LockHandle | null {
    return this.isLeader ? this.#leadership : null;
  }

  /**
   * Registers a listener that receives the handle when this process gains leadership, and null when it loses it.
   * Returns a function that removes the listener.
   */
  onChange(listener: (leadership: LockHandle | null) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Starts the latch and waits until this process is the leader.
   * @throws AbortError, RequestTimeoutError, or the error that `ended` rejects with
   */
  async waitForLeadership(options: WaitOptions = {}): Promise<LockHandle> {
    const { leadership } = this;
    if (leadership !== null) return leadership;
    const deadline = new Deadline(this.#zk, options, { op: "waitForLeadership", path: this.election.path });
    let stop = (): void => undefined;
    const elected = new Promise<LockHandle>((resolve, reject) => {
      stop = this.onChange((next) => next !== null && resolve(next));
      const ended = (): void => reject(new Error(`the latch at ${this.election.path} is closed`));
      this.start();
      this.ended.then(ended, reject);
    });
    try {
      return await deadline.wait(elected);
    } finally {
      stop();
      deadline.stop();
    }
  }

  /**
   * Leaves the election, and resolves once another candidate can take over.
   * @throws NoAuthError if the ACL denies deleting this candidate's node
   */
  async close(): Promise<void> {
    this.#stop.abort();
    await this.#ended?.catch((error) => {
      if (isDeleteDenied(error)) throw error;
    });
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
