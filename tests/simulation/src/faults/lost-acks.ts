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
  /** Until then, the partitions of the previous injection may last. */
  #busyUntilMs = 0;

  constructor(options: LostAcksOptions) {
    this.#options = options;
    this.#sim = options.sim;
    this.#rng = options.sim.rng("acks");
  }

  /** Returns false unless all servers are serving, and the previous injection is over. */
  inject(): boolean {
    const { servers, clients } = this.#options;
    const leader = servers.find(({ role }) => role === "leader");
    const followers = servers.filter(({ role }) => role === "follower");
    if (leader === undefined || followers.length === 0) return false;
    if (this.#sim.loop.nowMs < this.#busyUntilMs || !servers.every(({ isServing }) => isServing)) return false;
    this.#busyUntilMs = this.#sim.loop.nowMs + this.#faultMs;
    const pair = { leader, follower: this.#rng.pick(followers) };
    const end = this.#rng.chance(1 / 2) ? this.#preparePowerFailure(pair) : () => this.#rejoin(pair);
    this.#atPacket(pair, QuorumPacketType.PROPOSAL, () => this.#loseAcks(pair, end));
    for (const other of followers) if (other !== pair.follower) this.#partition(leader, other);
    for (const client of clients) client.burst?.();
    return true;
  }

  #loseAcks({ leader, follower }: Pair, end: () => void): void {
    const { latencyMs, syncMs, flushDelayMs } = this.#options.swarm;
    const heal = this.#partition(follower, leader);
    // Sometimes before both have flushed the proposal, and usually after that.
    this.#after(this.#rng.ms(0, 3 * (latencyMs.toMs + syncMs.toMs + flushDelayMs)), () => {
      this.#sim.trace.add(follower.name, "fault", `its ACKs are lost with its connection to ${leader.name}`);
      this.#sim.network.reset(follower.machine, leader.machine);
      heal();
      end();
    });
  }

  #rejoin(pair: Pair): void {
    if (this.#rng.chance(2 / 3)) this.#restart(pair.follower);
    if (this.#rng.chance(1 / 4)) return;
    const phase = this.#rng.pick([QuorumPacketType.NEWLEADER, QuorumPacketType.UPTODATE]);
    this.#atPacket(pair, phase, () => this.#after(0, () => this.#powerOff(pair.leader, this.#downtimeMs())));
  }

  /**
   * Usually hangs the disk of one of the two servers. The returned function cuts the power of both, and that server
   * returns first.
   */
  #preparePowerFailure({ leader, follower }: Pair): () => void {
    const [first, second] = this.#rng.chance(1 / 2) ? [leader, follower] : [follower, leader];
    const resume = this.#rng.chance(3 / 4) ? this.#hangDisk(first) : null;
    return () => {
      this.#powerOff(first, 0);
      this.#powerOff(second, this.#faultMs + this.#downtimeMs());
      resume?.();
    };
  }

  /** Restarts a server at once, so that it can rejoin before its leader misses a quorum. */
  #restart(server: ServerNode): void {
    if (!server.isUp) return;
    this.#sim.trace.add(server.name, "fault", "is killed, and restarts at once");
    server.kill();
    server.start();
  }

  #powerOff(server: ServerNode, forMs: number): void {
    if (!server.isUp) return;
    this.#sim.trace.add(server.name, "fault", "the power fails, and its packets in flight are lost");
    for (const { machine } of this.#options.servers)
      if (machine !== server.machine) this.#sim.network.reset(server.machine, machine);
    server.powerOff();
    server.machine.disk.crashPoint = null;
    this.#after(forMs, () => server.start());
  }

  #downtimeMs(): number {
    return this.#rng.ms(0, 3000 * this.#options.swarm.pace);
  }

  /** The longest duration of a partition or a hung disk. It outlasts syncLimit. */
  get #faultMs(): number {
    const { syncLimit, tickTimeMs } = this.#options.swarm;
    return (syncLimit + 1) * tickTimeMs;
  }

  /** Returns a function that ends the fault early. */
  #hangDisk({ name, machine }: ServerNode): () => void {
    this.#sim.trace.add(name, "fault", `its disk hangs for up to ${this.#faultMs} ms`);
    machine.disk.hang();
    return this.#options.revertAfter(this.#faultMs, () => machine.disk.resume());
  }

  /** Creates a one-way partition. Returns a function that heals it early. */
  #partition(from: ServerNode, to: ServerNode): () => void {
    this.#sim.trace.add(from.name, "fault", `cannot send to ${to.name}, for up to ${this.#faultMs} ms`);
    this.#sim.network.partition(from.machine, to.machine);
    return this.#options.revertAfter(this.#faultMs, () => this.#sim.network.heal(from.machine, to.machine));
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
