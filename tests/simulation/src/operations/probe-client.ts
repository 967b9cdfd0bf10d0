import { CreateMode, ZooKeeper } from "@vivarium/client";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Simulation } from "../environment/simulation.ts";

const SESSION_TIMEOUT_MS = 4000;

/** A client that creates nodes one after another, for the phases after the workload's clients have left. */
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
      renewSession: false,
      onSessionEvent: () => undefined,
      backoff: { maxMs: 100 },
      clock: this.#machine.clock,
      network: this.#machine.network,
      random: sim.stream("programs").fork(this.#machine.name),
    });
  }

  /**
   * Creates an ephemeral node and `count` sequential ones. Stops at the first error, so the caller must check
   * `createdPaths`.
   */
  write(count: number): void {
    const write = async (): Promise<void> => {
      await this.#zk.create("/probe-session-", "", { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
      while (this.createdPaths.length < count) {
        this.createdPaths.push((await this.#zk.create("/probe-", "", { mode: CreateMode.PERSISTENT_SEQUENTIAL })).path);
      }
    };
    write().catch(() => {});
  }

  /** Kills the process without closing its session. */
  kill(): void {
    this.#machine.kill();
  }
}
