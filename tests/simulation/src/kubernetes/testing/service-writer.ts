import { CreateMode, ZooKeeper } from "@vivarium/client";
import type { Network } from "@vivarium/core/runtime";
import { CLIENT_PORT, clientAddress } from "../../ensemble/zoo-cfg.ts";
import { Machine } from "../../environment/machine.ts";
import type { Simulation } from "../../environment/simulation.ts";
import type { SimulatedPods } from "./simulated-pods.ts";

/** A client that creates nodes through the release's Service, and records every acknowledgement. */
export class ServiceWriter {
  readonly acknowledged: string[] = [];
  /** The longest time that one write has taken, including its retries. */
  longestPauseMs = 0;
  readonly machine: Machine;
  readonly #zk: ZooKeeper;

  constructor(sim: Simulation, pods: SimulatedPods, number: number) {
    const name = `c${number}`;
    this.machine = new Machine(sim, { name, address: clientAddress(number), clockRate: 1 });
    this.machine.boot();
    const rng = sim.rng("workload");
    const { network, clock } = this.machine;
    const service: Pick<Network, "connect"> = {
      connect: (options) => {
        const ready = pods.all.filter(({ state, server }) => state === "running" && server.isServing);
        // A Service without endpoints refuses the connection, as does this machine.
        const { address: host } = ready.length === 0 ? this.machine : rng.pick(ready).server.machine;
        return network.connect({ ...options, host });
      },
    };
    this.#zk = new ZooKeeper(`zk:${CLIENT_PORT}`, {
      sessionTimeoutMs: 3000,
      onSessionEvent: (event) => sim.trace.add(name, "session", event.type),
      backoff: { maxMs: 20 },
      clock,
      network: service,
      random: sim.stream("programs").fork(name),
    });
    void this.#write(() => rng.waitMs(100));
  }

  async #write(intervalMs: () => number): Promise<never> {
    const { clock } = this.machine;
    const create = () => this.#zk.create("/write-", "", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
    for (let startedMs = clock.monotonicMs(); ;) {
      const result = await create().catch(() => undefined);
      if (result !== undefined) {
        this.acknowledged.push(result.path);
        this.longestPauseMs = Math.max(this.longestPauseMs, clock.monotonicMs() - startedMs);
      }
      await new Promise<void>((resolve) => clock.setTimer(result === undefined ? 1 : intervalMs(), resolve));
      if (result !== undefined) startedMs = clock.monotonicMs();
    }
  }
}
