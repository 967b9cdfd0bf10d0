/**
 * What a probe may rely on. `/livez`: this process answers, and has not ended its server; who is not alive is restarted.
 * `/readyz`: a client that comes now is served, with data that is not old; who is not ready gets no clients. A server that
 * looks for a leader is alive and not ready: restarting it would only make that longer.
 */
import type { RunningServer, ServerFacts } from "../service/index.ts";
import type { DiskCheck } from "./disk-check.ts";

/** What was looked at: null if it is well, else what is wrong, as a sentence without its full stop. */
export type Findings = Readonly<Record<string, string | null>>;

export class Probes {
  readonly #server: RunningServer;
  readonly #disk: DiskCheck;
  #hasEnded = false;

  constructor(server: RunningServer, disk: DiskCheck) {
    this.#server = server;
    this.#disk = disk;
    const ended = () => {
      this.#hasEnded = true;
    };
    server.stopped.then(ended, ended);
  }

  live(): Findings {
    return { server: this.#hasEnded ? "the server has ended" : null };
  }

  async ready(): Promise<Findings> {
    const facts = this.#server.facts();
    return {
      ...this.live(),
      serving: serving(facts),
      lag: lag(facts),
      disk: facts.server && (await this.#disk.problem()),
    };
  }
}

function serving({ server, serverState, ensemble, outOfService }: ServerFacts): string | null {
  if (outOfService !== undefined) return outOfService;
  if (server === null) return ensemble === undefined ? "it is reading its files" : "it serves nobody: it has no leader";
  return serverState === "read-only" ? "it has no quorum, and serves reads only" : null;
}

function lag({ ensemble, config }: ServerFacts): string | null {
  const lagMs = ensemble?.lagMs ?? 0;
  return lagMs > config.adminMaxLagMs ? `it has been behind its leader for ${Math.round(lagMs)} ms` : null;
}
