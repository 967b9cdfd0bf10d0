/** The injected I/O of a server. Tests and the simulator replace its parts. */
import { MemoryBudget } from "@vivarium/core/base";
import type { Txn } from "@vivarium/core/protocol";
import {
  type Clock,
  type Disk,
  type Handshakes,
  type MemoryGauge,
  type Network,
  NodeClock,
  NodeDisk,
  NodeMemoryGauge,
  NodeNetwork,
  NodeRandom,
  plainHandshakes,
  type Random,
} from "@vivarium/core/runtime";
import type { TrafficMonitor } from "../requests/traffic-monitor.ts";
import type { DataTree } from "../tree/index.ts";

export interface ServerEnvironment {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  /** The network for in-process clients, which need no handshake; undefined if there are none. */
  readonly inProcess: Network | undefined;
  /** The handshakes, such as TLS, that run on new connections. The server closes them when it stops. */
  readonly handshakes: Handshakes;
  readonly disk: Disk;
  readonly memory: MemoryGauge;
  /** Every buffer that a client or peer can grow is charged here. The server sets its limit from the configuration. */
  readonly budget: MemoryBudget;
  /** Called for every transaction after the tree has applied it, including during log replay. */
  readonly onApplied: ((txn: Txn, tree: DataTree) => void) | undefined;
  /** Observes and rate-limits individual requests. */
  readonly traffic: TrafficMonitor | undefined;
}

/** Creates an environment, using the Node.js implementation for each part that is not given. */
export function createEnvironment(overrides: Partial<ServerEnvironment> = {}): ServerEnvironment {
  return {
    clock: overrides.clock ?? new NodeClock(),
    random: overrides.random ?? new NodeRandom(),
    network: overrides.network ?? new NodeNetwork(),
    inProcess: overrides.inProcess,
    handshakes: overrides.handshakes ?? plainHandshakes,
    disk: overrides.disk ?? new NodeDisk(),
    memory: overrides.memory ?? new NodeMemoryGauge(),
    budget: overrides.budget ?? new MemoryBudget(),
    onApplied: overrides.onApplied,
    traffic: overrides.traffic,
  };
}
