/** The outside world of a server; each part may be replaced by another form, such as the simulator's. */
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
  /** On which clients come from within this process, without a handshake; undefined: none do. */
  readonly inside: Network | undefined;
  /** What is said on new connections before their protocol. The server closes them with itself. */
  readonly handshakes: Handshakes;
  readonly disk: Disk;
  readonly memory: MemoryGauge;
  /** Every buffer that a client or peer can grow is charged here. The server sets its limit from the configuration. */
  readonly budget: MemoryBudget;
  /** Who looks on: told of every transaction once the server's tree has applied it, replayed ones included. */
  readonly onApplied: ((txn: Txn, tree: DataTree) => void) | undefined;
  /** Who looks at single requests. */
  readonly traffic: TrafficWatch | undefined;
}

/** The given ports; where one is not given, the one that Node.js offers. */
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
