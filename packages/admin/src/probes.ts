import type { RunningServer, ServerStatus } from "@vivarium/server/internal/service";
import type { DiskCheck } from "./disk-check.ts";

/** The time that a server may lag behind its leader and still be ready. */
const MAX_LAG_MS = 10_000;

/** The result of each check: null if it passed, otherwise the reason for the failure. */
export type CheckResults = Readonly<Record<string, string | null>>;

/**
 * The health checks. `/livez` (liveness) passes while the process responds and the server has not stopped. `/readyz`
 * (readiness) passes if a new client would be served with recent data. A server in leader election is live but not
 * ready, because a restart would only prolong the election.
 */
export class Probes {
  readonly #server: RunningServer;
  readonly #disk: Pick<DiskCheck, "problem">;
  #hasStopped = false;

  constructor(server: RunningServer, disk: Pick<DiskCheck, "problem">) {
    this.#server = server;
    this.#disk = disk;
    const ended = () => {
      this.#hasStopped = true;
    };
    server.stopped.then(ended, ended);
  }

  live(): CheckResults {
    return { server: this.#hasStopped ? "the server has stopped" : null };
  }

  async ready(): Promise<CheckResults> {
    const status = this.#server.status();
    return {
      ...this.live(),
      serving: serving(status),
      lag: lag(status),
      ...(status.config.adminReachabilityTimeoutMs > 0 && { reachable: reachable(status) }),
      // The test write is made only while the server is serving.
      ...((status.server !== null || status.diskMonitor.stall !== undefined) && { disk: await this.#disk.problem() }),
    };
  }
}

function serving({ server, serverState, ensemble, outOfService }: ServerStatus): string | null {
  if (outOfService !== undefined) return outOfService;
  if (server === null)
    return ensemble === undefined
      ? "the server is loading its data"
      : "the server is not serving because it has no leader";
  return serverState === "read-only" ? "the server has no quorum and serves only reads" : null;
}

function reachable({ ensemble }: ServerStatus): string | null {
  const voters = ensemble?.awaitedVoters ?? [];
  if (voters.length === 0) return null;
  return `no election connection to server ${voters.join(", ")} yet; it is down, or a DNS answer is stale`;
}

function lag({ ensemble }: ServerStatus): string | null {
  const lagMs = ensemble?.lagMs ?? 0;
  return lagMs > MAX_LAG_MS ? `the server has been behind its leader for ${Math.round(lagMs)} ms` : null;
}
