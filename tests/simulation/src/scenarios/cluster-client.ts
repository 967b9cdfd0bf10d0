import { ZooKeeper } from "@vivarium/client";
import { Machine } from "../environment/machine.ts";
import type { Simulation } from "../environment/simulation.ts";

export interface ClusterClientOptions {
  readonly name: string;
  readonly address: string;
  readonly connectString: string;
  /** A session to resume. */
  readonly session?: ZooKeeper["session"];
  /** Whether to accept a server in read-only mode. Default: false. */
  readonly readOnly?: boolean;
  /** The session timeout of a client that renews its session. Default: one session that never expires. */
  readonly renewedSessionTimeoutMs?: number;
  /** Default: false, because stream boundaries and resent writes would add transactions that a scenario does not expect. */
  readonly resolveWrites?: boolean;
}

/** The session timeout. It is longer than any scenario, so that the session never expires. */
const SESSION_TIMEOUT_MS = 600_000;

/** A client machine with one session, controlled by a scenario. */
export class ClusterClient {
  readonly machine: Machine;
  readonly zk: ZooKeeper;

  constructor(sim: Simulation, options: ClusterClientOptions) {
    const { name, address, connectString, session, readOnly = false, renewedSessionTimeoutMs } = options;
    this.machine = new Machine(sim, { name, address, clockRate: 1 });
    this.machine.boot();
    this.zk = new ZooKeeper(connectString, {
      sessionTimeoutMs: renewedSessionTimeoutMs ?? SESSION_TIMEOUT_MS,
      renewSession: renewedSessionTimeoutMs !== undefined,
      resolveWrites: options.resolveWrites ?? false,
      readOnly,
      backoff: { maxMs: 20 },
      clock: this.machine.clock,
      network: this.machine.network,
      random: sim.stream("programs").fork(name),
      onSessionEvent: (event) => sim.trace.add(name, "session", event.type),
      ...(session === undefined ? {} : { session }),
    });
  }
}
