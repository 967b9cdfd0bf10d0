import { CreateMode, ZooKeeper } from "@vivarium/client";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Simulation } from "../environment/simulation.ts";

const SESSION_TIMEOUT_MS = 4000;
const RETRY_MS = 10;
/** The paths of all nodes that probes create start with this. */
export const PROBE_PREFIX = "/probe-";

/** A client that creates nodes one after another, to check that servers accept writes. */
export class ProbeClient {
  /** The persistent nodes whose creation was acknowledged. */
  readonly createdPaths: string[] = [];
  readonly #machine: Machine;
  readonly #zk: ZooKeeper;

  /** @param number distinguishes the probes of one run */
  constructor(sim: Simulation, number: number, servers: readonly ServerNode[]) {
    this.#machine = new Machine(sim, { name: `probe${number}`, address: `10.0.5.${number}`, clockRate: 1 });
    this.#machine.boot();
    this.#zk = new ZooKeeper(servers.map(({ machine }) => `${machine.address}:${CLIENT_PORT}`).join(), {
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      onSessionEvent: () => undefined,
      backoff: { maxMs: 100 },
      clock: this.#machine.clock,
      network: this.#machine.network,
      random: sim.stream("programs").fork(this.#machine.name),
    });
  }

  /**
   * Creates an ephemeral node and `count` sequential ones, and starts over after a connection loss or an expiry. The
   * caller must check `createdPaths`.
   */
  write(count: number): void {
    const write = async (): Promise<void> => {
      await this.#zk.create(`${PROBE_PREFIX}session-`, "", { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
      while (this.createdPaths.length < count) {
        this.createdPaths.push(
          (await this.#zk.create(PROBE_PREFIX, "", { mode: CreateMode.PERSISTENT_SEQUENTIAL })).path,
        );
      }
    };
    write().catch(() => this.#machine.clock.setTimer(RETRY_MS, () => this.write(count)));
  }

  /** Opens a session and closes it again, as a health check does. */
  async checkHealth(): Promise<void> {
    await this.#zk.exists("/");
    await this.#zk.close();
  }

  /** Kills the process without closing its session. */
  kill(): void {
    this.#machine.kill();
  }
}
