import { checkIdempotentWrites } from "../checkers/check-idempotent-writes.ts";
import { checkReads } from "../checkers/check-reads.ts";
import { checkExpiry, checkLockExclusion } from "../checkers/check-sessions.ts";
import { checkSubtrees } from "../checkers/check-subtrees.ts";
import { checkValues } from "../checkers/check-values.ts";
import { checkWatches } from "../checkers/check-watches.ts";
import { checkWrites } from "../checkers/check-writes.ts";
import { locksAllowForPartitions } from "../faults/swarm.ts";
import { History } from "./history.ts";
import { SimClient } from "./sim-client.ts";
import type { ClientIdentity, Workload, WorkloadClient, WorkloadOptions } from "./workload.ts";

/** A workload of clients that make plain API calls. Every call is recorded for the checkers. */
export class CallsWorkload implements Workload {
  readonly #options: WorkloadOptions;
  readonly #history = new History();

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  /** Whether the clients themselves allow for a partitioned follower, so that the checks need not. */
  get #usesLockClock(): boolean {
    return this.#options.leaderLagMs > 0 && locksAllowForPartitions(this.#options.swarm);
  }

  get #leaderLagMs(): number {
    return this.#usesLockClock ? 0 : this.#options.leaderLagMs;
  }

  makeClient(identity: ClientIdentity): WorkloadClient {
    const { sim, swarm, connectString, detectors, onUncaughtError } = this.#options;
    const { sessionTimeoutMs, thinkMs, preparedAtOnce, actions } = swarm;
    return new SimClient({
      ...identity,
      sim,
      history: this.#history,
      connectString,
      detectors,
      sessionTimeoutMs,
      thinkMs,
      leaderLagMs: this.#leaderLagMs,
      usesLockClock: this.#usesLockClock,
      preparedAtOnce,
      actions,
      onError: (error) => onUncaughtError(error, identity.name),
    });
  }

  onSessionExpired(sessionId: bigint, { isLocal }: { readonly isLocal: boolean }): void {
    const session = this.#history.sessions.find(({ id }) => id === sessionId);
    const { committedHistory } = this.#options;
    if (session !== undefined)
      checkExpiry({ sessionId, session, committedHistory, leaderLagMs: isLocal ? 0 : this.#leaderLagMs });
  }

  /** Always returns null, because these clients leave their nodes in place on purpose. */
  leakedPaths(): null {
    return null;
  }

  check(): void {
    const { committedHistory, swarm } = this.#options;
    const history = this.#history;
    const txnByOperation = checkWrites(history, committedHistory);
    const states = checkReads({ history, committedHistory, txnByOperation }, { linearizable: swarm.servers === 1 });
    checkWatches({ history, committedHistory, txnByOperation, states });
    checkSubtrees({ history, committedHistory, txnByOperation, states });
    checkValues(history, committedHistory);
    checkIdempotentWrites(history, committedHistory);
    checkLockExclusion(history.lockIntervals, committedHistory);
  }

  counts(): { operations: number; acknowledged: number } {
    const { operations } = this.#history;
    return {
      operations: operations.length,
      acknowledged: operations.filter(({ outcome }) => outcome === "ok").length,
    };
  }
}
