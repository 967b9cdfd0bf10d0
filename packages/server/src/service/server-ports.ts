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
import type { TrafficWatch } from "../requests/traffic-watch.ts";
import type { DataTree } from "../tree/index.ts";

export interface ServerPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  /** The network for in-process clients, which need no handshake; undefined if there are none. */
  readonly inside: Network | undefined;
  /** The handshakes, such as TLS, that run on new connections. The server closes them when it stops. */
  readonly handshakes: Handshakes;
  readonly disk: Disk;
  readonly memory: MemoryGauge;
  /** Every buffer that a client or peer can grow is charged here. The server sets its limit from the configuration. */
  readonly budget: MemoryBudget;
  /** Called for every transaction after the tree has applied it, including during log replay. */
  readonly onApplied: ((txn: Txn, tree: DataTree) => void) | undefined;
  /** Observes and rate-limits individual requests. */
  readonly traffic: TrafficWatch | undefined;
}

/** Creates an environment, using the Node.js implementation for each part that is not given. */
export function portsOf(given: Partial<ServerPorts> = {}): ServerPorts {
  return {
    clock: given.clock ?? new NodeClock(),
    random: given.random ?? new NodeRandom(),
    network: given.network ?? new NodeNetwork(),
    inside: given.inside,
    handshakes: given.handshakes ?? plainHandshakes,
    disk: given.disk ?? new NodeDisk(),
    memory: given.memory ?? new NodeMemoryGauge(),
    budget: given.budget ?? new MemoryBudget(),
    onApplied: given.onApplied,
    traffic: given.traffic,
  };
}
