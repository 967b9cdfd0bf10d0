/** Clients that make plain calls, each of them recorded, and the checkers that read the record. */
import { checkReads } from "../checkers/check-reads.ts";
import { checkSafeWrites } from "../checkers/check-safe-writes.ts";
import { checkExpiry, checkHoldings } from "../checkers/check-sessions.ts";
import { checkSubtrees } from "../checkers/check-subtrees.ts";
import { checkValues } from "../checkers/check-values.ts";
import { checkWatches } from "../checkers/check-watches.ts";
import { checkWrites } from "../checkers/check-writes.ts";
import { History } from "./history.ts";
import { SimClient } from "./sim-client.ts";
import type { ClientPlace, Workload, WorkloadOptions, WorldClient } from "./workload.ts";

export class CallsWorkload implements Workload {
  readonly #options: WorkloadOptions;
  readonly #history = new History();

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  makeClient(place: ClientPlace): WorldClient {
    const { world, swarm, connectString, detectors, leaderLagMs, threw } = this.#options;
    const { sessionTimeoutMs, thinkMs, preparedAtOnce, actions } = swarm;
    return new SimClient({
      ...place,
      world,
      history: this.#history,
      connectString,
      detectors,
      sessionTimeoutMs,
      thinkMs,
      leaderLagMs,
      preparedAtOnce,
      actions,
      onError: (error) => threw(error, place.name),
    });
  }

  expired(sessionId: bigint, { isLocal }: { readonly isLocal: boolean }): void {
    const session = this.#history.sessions.find(({ id }) => id === sessionId);
    const { truth, leaderLagMs } = this.#options;
    if (session !== undefined) checkExpiry({ sessionId, session, truth, leaderLagMs: isLocal ? 0 : leaderLagMs });
  }

  /** What these clients make is there to stay. */
  leftovers(): null {
    return null;
  }

  judge(): void {
    const { truth, swarm } = this.#options;
    const history = this.#history;
    const placement = checkWrites(history, truth);
    const states = checkReads({ history, truth, placement }, { linearizable: swarm.servers === 1 });
    checkWatches({ history, truth, placement, states });
    checkSubtrees({ history, truth, placement, states });
    checkValues(history, truth);
    checkSafeWrites(history, truth);
    checkHoldings(history.holdings, truth);
  }

  counts(): { operations: number; acknowledged: number } {
    const { operations } = this.#history;
    return {
      operations: operations.length,
      acknowledged: operations.filter(({ outcome }) => outcome === "ok").length,
    };
  }
}
