import { QuorumPacketType } from "@vivarium/core/protocol";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import { packetsIn, QUORUM_PORT } from "../scenarios/packet-gate.ts";
import type { WorkloadClient } from "../workload/workload.ts";
import type { SwarmOptions } from "./swarm.ts";

export interface LostAcksOptions {
  readonly sim: Simulation;
  readonly swarm: SwarmOptions;
  readonly servers: readonly ServerNode[];
  readonly clients: readonly WorkloadClient[];
  /** Whether the fault phase still lasts. */
  readonly isActive: () => boolean;
  /** Calls `undo` once: after `ms`, at the end of the fault phase, or when the returned function is called. */
  readonly revertAfter: (ms: number, undo: () => void) => () => void;
}

/** The only two servers that get the proposals. */
interface Pair {
  readonly leader: ServerNode;
  readonly follower: ServerNode;
}

/**
 * Lets one follower get ahead of its leader's commits; see docs/internals/early-commits.md. The other followers receive
 * nothing from the leader, and the ACKs of this one are lost. Then the follower rejoins the same term, during which the
 * leader often fails, or both servers lose power.
 */
export class LostAcks {
  readonly #options: LostAcksOptions;
  readonly #sim: Simulation;
  readonly #rng: Rng;

  constructor(options: LostAcksOptions) {
    this.#options = options;
    this.#sim = options.sim;
    this.#rng = options.sim.rng("acks");
  }

  /** Returns false if there is no leader with a follower. */
  inject(): boolean {
    const { servers, clients } = this.#options;
    const leader = servers.find(({ role }) => role === "leader");
    const followers = servers.filter(({ role }) => role === "follower");
    if (leader === undefined || followers.length === 0) return false;
    const pair = { leader, follower: this.#rng.pick(followers) };
    this.#atPacket(pair, QuorumPacketType.PROPOSAL, () => this.#loseAcks(pair));
    for (const other of followers) if (other !== pair.follower) this.#partition(leader, other);
    for (const client of clients) client.burst?.();
    return true;
  }

  #loseAcks(pair: Pair): void {
    const { leader, follower } = pair;
    const { latencyMs, syncMs, flushDelayMs } = this.#options.swarm;
    const heal = this.#partition(follower, leader);
    // Sometimes before both have flushed the proposal, and usually after that.
    this.#after(this.#rng.ms(0, 3 * (latencyMs.toMs + syncMs.toMs + flushDelayMs)), () => {
      this.#sim.trace.add(follower.name, "fault", `its ACKs are lost with its connection to ${leader.name}`);
      this.#sim.network.reset(follower.machine, leader.machine);
      heal();
      if (this.#rng.chance(1 / 4)) return this.#powerOff(leader, follower);
      if (this.#rng.chance(1 / 2)) this.#restart(follower);
      if (this.#rng.chance(1 / 3)) return;
      const phase = this.#rng.pick([QuorumPacketType.NEWLEADER, QuorumPacketType.UPTODATE]);
      this.#atPacket(pair, phase, () => this.#after(0, () => this.#powerOff(leader)));
    });
  }

  /** Restarts a server at once, so that it can rejoin before its leader misses a quorum. */
  #restart(server: ServerNode): void {
    if (!server.isUp) return;
    this.#sim.trace.add(server.name, "fault", "is killed, and restarts at once");
    server.kill();
    server.start();
  }

  #powerOff(...victims: readonly ServerNode[]): void {
    const { servers, swarm } = this.#options;
    for (const server of victims.filter(({ isUp }) => isUp)) {
      this.#sim.trace.add(server.name, "fault", "the power fails, and its packets in flight are lost");
      for (const other of servers) if (other !== server) this.#sim.network.reset(server.machine, other.machine);
      server.powerOff();
      server.machine.disk.crashPoint = null;
      this.#after(this.#rng.ms(0, 3000 * swarm.pace), () => server.start());
    }
  }

  /** Creates a one-way partition that outlasts syncLimit. Returns a function that heals it early. */
  #partition(from: ServerNode, to: ServerNode): () => void {
    const { swarm, revertAfter } = this.#options;
    const ms = (swarm.syncLimit + 1) * swarm.tickTimeMs;
    this.#sim.trace.add(from.name, "fault", `cannot send to ${to.name}, for up to ${ms} ms`);
    this.#sim.network.partition(from.machine, to.machine);
    return revertAfter(ms, () => this.#sim.network.heal(from.machine, to.machine));
  }

  #after(ms: number, act: () => void): void {
    this.#sim.loop.after(ms, null, () => {
      if (this.#options.isActive()) act();
    });
  }

  /** Calls `act` when the follower next receives such a packet, unless another fault waits for a packet before then. */
  #atPacket({ leader, follower }: Pair, type: number, act: () => void): void {
    const { network } = this.#sim;
    network.deliveryFilter = ({ localAddress, remoteAddress, remotePort }, bytes) => {
      const isFromLeader = remotePort === QUORUM_PORT && remoteAddress === leader.machine.address;
      if (!isFromLeader || localAddress !== follower.machine.address) return bytes.length;
      if ([...packetsIn(bytes)].some(({ packet }) => packet.type === type)) {
        network.deliveryFilter = null;
        act();
      }
      return bytes.length;
    };
  }
}
