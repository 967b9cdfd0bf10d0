import { type ReconfigOptions, ZooKeeper } from "@vivarium/client";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, OPERATOR, operatorAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";

/**
 * Quorum and election ports. Only server 1 changes its ports: a server that is down while all others move could never
 * rejoin.
 */
const PEER_PORTS = ["2888:3888", "2999:3999"];
const SESSION_TIMEOUT_MS = 4000;

type Change = (rng: Rng, servers: readonly ServerNode[]) => ReconfigOptions;

function serverLineOf(rng: Rng, { id, machine }: ServerNode): string {
  const role = rng.chance(0.7) ? "participant" : "observer";
  const peerPorts = id === 1 ? rng.pick(PEER_PORTS) : PEER_PORTS[0];
  return `server.${id}=${machine.address}:${peerPorts}:${role};${machine.address}:${CLIENT_PORT}`;
}

/** Adds servers. For an existing member, this changes its role or ports. */
const join: Change = (rng, servers) => {
  const joiners = servers.filter(() => rng.chance(0.4));
  return { joining: joiners.map((server) => serverLineOf(rng, server)).join() };
};

/** Removes a server. It keeps running without a vote and may be added again. */
const leave: Change = (rng, servers) => ({ leaving: `${rng.pick(servers).id}` });

const transferLeadership: Change = (rng, servers) => ({ leader: rng.pick(servers).id });

/** Replaces the entire membership, sometimes with groups and weights. */
const replaceAll: Change = (rng, servers) => {
  const members = servers.filter(() => rng.chance(0.8));
  const lines = members.map((server) => serverLineOf(rng, server));
  const voters = members.filter((_, at) => lines[at]?.includes("participant")).map(({ id }) => id);
  const groups = rng.chance(0.3) ? Math.min(rng.pick([1, 3]), voters.length) : 0;
  for (let group = 0; group < groups; group++) {
    const ids = voters.filter((_, at) => at % groups === group);
    lines.push(`group.${group + 1}=${ids.join(":")}`, ...ids.map((id) => `weight.${id}=${rng.between(1, 3)}`));
  }
  return { newMembers: lines.join() };
};

const combine =
  (first: Change, second: Change): Change =>
  (rng, servers) => ({ ...first(rng, servers), ...second(rng, servers) });

const CHANGES = [
  join,
  join,
  leave,
  transferLeadership,
  replaceAll,
  combine(join, leave),
  combine(join, transferLeadership),
];

/**
 * Changes members, roles, the leader and peer ports while the workload and other faults run. Whatever the outcome of a
 * change, the servers must converge on one membership and lose no acknowledged write.
 */
export class Operator {
  readonly #sim: Simulation;
  readonly #servers: readonly ServerNode[];
  readonly #rng: Rng;
  readonly #machine: Machine;
  #zk: ZooKeeper | null = null;

  constructor(sim: Simulation, servers: readonly ServerNode[]) {
    this.#sim = sim;
    this.#servers = servers;
    this.#rng = sim.rng("members");
    this.#machine = new Machine(sim, { name: "operator", address: operatorAddress, clockRate: 1 });
  }

  /**
   * Requests one random membership change.
   *
   * @param onSent Called when the request is sent, which may have to wait until the session is established.
   */
  change(onSent: () => void): void {
    const change = this.#rng.pick(CHANGES)(this.#rng, this.#servers);
    this.#sim.trace.add("operator", "fault", `requests ${JSON.stringify(change)}`);
    const zk = this.#client;
    // A failure to connect is reported by the reconfig call below.
    zk.connected().then(onSent, () => {});
    zk.reconfig({ ...change, timeoutMs: SESSION_TIMEOUT_MS }).then(
      ({ version }) => this.#sim.trace.add("operator", "fault", `reconfigured to version ${version.toString(16)}`),
      (error: Error) => this.#sim.trace.add("operator", "fault", `reconfig failed: ${error.message}`),
    );
  }

  get #client(): ZooKeeper {
    if (this.#zk !== null && this.#zk.state !== "expired") return this.#zk;
    if (!this.#machine.isRunning) this.#machine.boot();
    this.#zk = new ZooKeeper(this.#servers.map(({ machine }) => `${machine.address}:${CLIENT_PORT}`).join(), {
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      renewSession: false,
      onSessionEvent: () => undefined,
      backoff: { maxMs: 100 },
      auth: [{ scheme: "digest", auth: OPERATOR.password }],
      clock: this.#machine.clock,
      network: this.#machine.network,
      random: this.#sim.stream("programs").fork("operator"),
    });
    return this.#zk;
  }

  /** Exits without closing the session, which then expires. */
  exit(): void {
    if (this.#machine.isRunning) this.#machine.kill();
  }
}
