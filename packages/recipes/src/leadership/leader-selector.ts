import type { ZooKeeper } from "@vivarium/client";
import { isCancellation, linkedAbortController } from "../core/abort.ts";
import { EvictedError, isDeleteDenied } from "../core/errors.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import type { LockOptions } from "../core/lock-internals.ts";
import { type CandidateNames, Election } from "./election.ts";
import { type HealthCheckOptions, HealthGate } from "./health-gate.ts";

const NAMES: CandidateNames = {
  curator: { candidate: "lock-" },
  kazoo: { candidate: "__lock__" },
};

/** Options for {@link LeaderSelector} and {@link LeaderLatch}. */
export interface LeaderOptions extends LockOptions, HealthCheckOptions {}

/**
 * The task that a leader runs. `stop` is aborted when leadership is lost, a handover is requested, the health check
 * fails, or `run` is aborted.
 */
export type LeaderTask = (leadership: LockHandle, stop: AbortSignal) => void | Promise<void>;

/**
 * Runs a task whenever this process is the leader. When the task returns, the process resigns and rejoins the election.
 *
 * Another process takes over only after the task has finished, unless the session ends first. The task should therefore
 * honor its `stop` signal and protect its writes with `leadership.guard` or the fencing token.
 *
 * Compatible with Curator's `LeaderSelector` and, with `format: "kazoo"`, kazoo's `Election` on the same path.
 *
 * @example
 * await new LeaderSelector(zk, "/leader/report").run(async (leadership, stop) => {
 *   await leadership.guard((tx) => tx.setData("/report", "leading"));
 *   if (!stop.aborted) await new Promise((resolve) => stop.addEventListener("abort", resolve));
 * });
 */
export class LeaderSelector extends Election {
  readonly #gate: HealthGate;

  /**
   * Sends no request. `names` is for internal use.
   * @throws TypeError if the format is not supported or `healthCheckMs` is not positive
   */
  constructor(zk: ZooKeeper, path: string, options: LeaderOptions = {}, names = NAMES) {
    super(zk, path, names, options);
    this.#gate = new HealthGate(zk.environment.clock, options);
  }

  /**
   * Takes part in the election and runs `work` in each term. When `signal` is aborted, it stops `work` and resolves
   * after `work` has finished.
   * @throws The error of `work`, unless it was caused by `stop`.
   * @throws SessionExpiredError if the session ends and is not renewed
   * @throws NoAuthError if an ACL denies creating or deleting the candidate's node
   */
  async run(work: LeaderTask, { signal }: { signal?: AbortSignal } = {}): Promise<void> {
    const isAborted = (): boolean => signal?.aborted === true;
    while (!isAborted()) {
      try {
        await this.#gate.untilHealthy(signal);
        const leadership = await this.campaign({ signal });
        await this.#lead(leadership, work, signal);
      } catch (error) {
        // If the candidate's node was deleted, rejoin the election.
        if (isDeleteDenied(error) || !(isAborted() || error instanceof EvictedError)) throw error;
      }
    }
  }

  async #lead(leadership: LockHandle, work: LeaderTask, signal: AbortSignal | undefined): Promise<void> {
    const stop = linkedAbortController([leadership.signal, leadership.revocationSignal, signal]);
    const stopChecking = this.#gate.onUnhealthy((reason) => stop.abort(reason));
    try {
      await work(leadership, stop.signal);
    } catch (error) {
      if (!isCancellation(error, stop.signal, leadership.path)) throw error;
    } finally {
      stopChecking();
      // Remove the listeners from signals that outlive this term.
      stop.abort();
      await leadership.release();
    }
  }
}
