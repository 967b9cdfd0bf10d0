/**
 * Somebody who changes who is a member, who votes, who leads and where servers reach each other, while all else goes on.
 * Whatever comes of a change, the servers must go by one membership in the end, and nothing acknowledged may be lost.
 */
import { type ReconfigOptions, ZooKeeper } from "@vivarium/client";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, OPERATOR, operatorAddress } from "../ensemble/zoo-cfg.ts";
import type { Dice } from "../world/dice.ts";
import { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

/** Where servers reach each other. Only the first one moves: who is away while all others move finds nobody again. */
const DOORS = ["2888:3888", "2999:3999"];
const SESSION_TIMEOUT_MS = 4000;

type Change = (dice: Dice, servers: readonly ServerNode[]) => ReconfigOptions;

function lineOf(dice: Dice, { id, machine }: ServerNode): string {
  const role = dice.chance(0.7) ? "participant" : "observer";
  const door = id === 1 ? dice.pick(DOORS) : DOORS[0];
  return `server.${id}=${machine.address}:${door}:${role};${machine.address}:${CLIENT_PORT}`;
}

/** Who is a member already gets another role or other ports by it. */
const join: Change = (dice, servers) => {
  const joiners = servers.filter(() => dice.chance(0.4));
  return { joining: joiners.map((server) => lineOf(dice, server)).join() };
};

/** Who has left runs on without a vote, and may be taken in again. */
const leave: Change = (dice, servers) => ({ leaving: `${dice.pick(servers).id}` });

const handOver: Change = (dice, servers) => ({ leader: dice.pick(servers).id });

/** All at once, now and then with groups and weights. */
const replaceAll: Change = (dice, servers) => {
  const members = servers.filter(() => dice.chance(0.8));
  const lines = members.map((server) => lineOf(dice, server));
  const voters = members.filter((_, at) => lines[at]?.includes("participant")).map(({ id }) => id);
  const groups = dice.chance(0.3) ? Math.min(dice.pick([1, 3]), voters.length) : 0;
  for (let group = 0; group < groups; group++) {
    const ids = voters.filter((_, at) => at % groups === group);
    lines.push(`group.${group + 1}=${ids.join(":")}`, ...ids.map((id) => `weight.${id}=${dice.between(1, 3)}`));
  }
  return { newMembers: lines.join() };
};

const together =
  (one: Change, other: Change): Change =>
  (dice, servers) => ({ ...one(dice, servers), ...other(dice, servers) });

const CHANGES = [join, join, leave, handOver, replaceAll, together(join, leave), together(join, handOver)];

export class Operator {
  readonly #world: World;
  readonly #servers: readonly ServerNode[];
  readonly #dice: Dice;
  readonly #machine: Machine;
  #zk: ZooKeeper | null = null;

  constructor(world: World, servers: readonly ServerNode[]) {
    this.#world = world;
    this.#servers = servers;
    this.#dice = world.dice("members");
    this.#machine = new Machine(world, { name: "operator", address: operatorAddress, clockRate: 1 });
  }

  /** Asks for one change. @param onSent called when the request leaves, which may be after the session is established */
  change(onSent: () => void): void {
    const change = this.#dice.pick(CHANGES)(this.#dice, this.#servers);
    this.#world.trace.add("operator", "fault", `asks for ${JSON.stringify(change)}`);
    const zk = this.#client;
    // A session that is never established shows in the answer below.
    zk.connected().then(onSent, () => {});
    zk.reconfig({ ...change, timeoutMs: SESSION_TIMEOUT_MS }).then(
      ({ version }) => this.#world.trace.add("operator", "fault", `has version ${version.toString(16)}`),
      (error: Error) => this.#world.trace.add("operator", "fault", `hears ${error.message}`),
    );
  }

  get #client(): ZooKeeper {
    if (this.#zk !== null && this.#zk.state !== "expired") return this.#zk;
    if (!this.#machine.runs) this.#machine.boot();
    this.#zk = new ZooKeeper(this.#servers.map(({ machine }) => `${machine.address}:${CLIENT_PORT}`).join(), {
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      backoff: { maxMs: 100 },
      auth: [{ scheme: "digest", auth: OPERATOR.password }],
      clock: this.#machine.clock,
      network: this.#machine.network,
      random: this.#world.stream("programs").fork("operator"),
    });
    return this.#zk;
  }

  /** Goes without a word; the session expires. */
  leave(): void {
    if (this.#machine.runs) this.#machine.kill();
  }
}
