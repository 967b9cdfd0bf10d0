/**
 * Scenarios for `fastFailover`: no member answers for longer, no session expires earlier, and no healthy member loses its
 * clients sooner than without the setting. See docs/internals/fast-failover.md. The server with the highest ID leads first.
 */
import assert from "node:assert/strict";
import { ping, type RawClient } from "@vivarium/test-support";
import type { Edit } from "@vivarium/test-support/mutants";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { SimNetwork } from "../environment/sim-network.ts";
import { QUORUM_PORT } from "./packet-gate.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedClusterOptions } from "./topology.ts";

const TICK_MS = 1000;
const SYNC_LIMIT_MS = 10 * TICK_MS;
const SESSION_MS = 6000;
const PING_MS = 100;

const LEARNER_FAILOVER = "ensemble/failover/learner-failover.ts";
const LONG_STEPS = "ensemble/long-steps.ts";

const ANSWERS_TOO_LONG = /the server answered for \d+ ms/;
const EXPIRES_EARLY = /the session expired \d+ ms before its client could expect it/;
const TERM_ENDED = /a term has ended/;

/** A client that never leaves its server, and that relies on its session for as long as the responses allow. */
class Holder {
  readonly #cluster: SimulatedCluster;
  readonly #client: RawClient;
  readonly #sentMs: number[] = [];
  #expiredMs: number | undefined;

  constructor(cluster: SimulatedCluster, client: RawClient) {
    this.#cluster = cluster;
    this.#client = client;
  }

  /** When the last ping that has a response was sent. */
  get #answeredMs(): number {
    return this.#sentMs[this.#client.replies.length - 1] ?? Number.NaN;
  }

  async pingFor(ms: number): Promise<void> {
    const { sim, servers } = this.#cluster;
    for (const endMs = sim.loop.nowMs + ms; sim.loop.nowMs < endMs;) {
      if (servers.some((server) => server.countEvents("sessionExpired") > 0)) this.#expiredMs ??= sim.loop.nowMs;
      this.#sentMs.push(sim.loop.nowMs);
      this.#client.send(ping);
      await this.#cluster.advance(PING_MS);
    }
  }

  /** Asserts that no term ends in this time, and that every ping is answered before the next. */
  async assertServedFor(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += PING_MS) {
      await this.pingFor(PING_MS);
      for (const server of this.#cluster.servers)
        assert.ok(server.countEvents("termEnded") === 0, `a term has ended on ${server.name} after ${passedMs} ms`);
      assert.equal(this.#answeredMs, this.#sentMs.at(-1));
    }
  }

  /** Asserts that the server stops answering between `minMs` and `maxMs` after `sinceMs`. */
  async assertAnsweredFor([minMs, maxMs]: readonly [number, number], sinceMs = this.#cluster.sim.loop.nowMs) {
    await this.pingFor(maxMs + TICK_MS);
    const forMs = Math.round(this.#answeredMs - sinceMs);
    assert.ok(forMs >= minMs && forMs <= maxMs, `the server answered for ${forMs} ms, expected ${minMs} to ${maxMs}`);
  }

  async assertExpiresOnTime(): Promise<void> {
    await this.pingFor(2 * SYNC_LIMIT_MS + SESSION_MS);
    assert.ok(this.#expiredMs !== undefined, "the session expires");
    const earlyMs = Math.ceil(this.#answeredMs + SESSION_MS - this.#expiredMs);
    assert.ok(earlyMs <= 0, `the session expired ${earlyMs} ms before its client could expect it`);
  }
}

interface Setup extends SimulatedClusterOptions {
  readonly settings?: readonly string[];
  /** The server that lacks the setting. */
  readonly slowId?: number;
}

/** Opens a cluster, and connects a holder to the server `serverId`. */
async function open(serverId: number, { settings = [], slowId, ...options }: Setup = {}) {
  const timing = [`tickTime=${TICK_MS}`, "initLimit=20", `syncLimit=${SYNC_LIMIT_MS / TICK_MS}`];
  const config = (id: number): string[] => [`fastFailover=${id !== slowId}`, ...timing, ...settings];
  const cluster = await SimulatedCluster.open({ ...options, config });
  const server = cluster.servers[serverId - 1] as ServerNode;
  const holder = new Holder(cluster, await cluster.rawSession(server, null, SESSION_MS));
  await holder.assertServedFor(2000);
  return { cluster, server, holder, leader: cluster.leader };
}

const SLOW_OBSERVER = { observers: 1, slowId: 4 };
/** A leader checks `syncLimit` once per tick, and counts it from a ping that was up to half a tick earlier. */
const UNTIL_SYNC_LIMIT = [SYNC_LIMIT_MS - TICK_MS, SYNC_LIMIT_MS + 1.5 * TICK_MS] as const;

/** Simulated steps take no time, and there is no TLS. With these edits, every multi is announced as a long step over TLS. */
const ANNOUNCED_MULTIS: readonly Edit[] = [
  { file: "tree/work-meter.ts", from: "this.#units < internalSizes.whileBusyCount", to: "false" },
  { file: LONG_STEPS, from: "nowMs - this.#stepStartMs < this.#intervalMs", to: "false" },
  { file: LONG_STEPS, from: "config.sslQuorum || config.portUnification", to: "true" },
];

const ADDED_TIMEOUT = {
  file: "ensemble/leader/serving-leader.ts",
  from: "failover === null ? 0 : settings.timeouts.syncTimeoutMs",
};

/** TCP resends the leader's packets last, because they were lost first, and its backoff doubles. */
const stallsOfAllLinks = [
  { stallMs: 2600, leaderLateMs: 600, heartbeatsLateMs: 0 },
  { stallMs: 3600, leaderLateMs: 100, heartbeatsLateMs: 2800 },
].map(
  ({ stallMs, leaderLateMs, heartbeatsLateMs }): Scenario => ({
    about: [],
    title: `all links between the servers stall for ${stallMs} ms again and again, and a dead client's session expires`,
    async run() {
      const { cluster, leader } = await open(3);
      const { network } = cluster.sim;
      const [s1, s2] = cluster.firstThree;
      const { session, connection } = await cluster.rawSession(s1, null, SESSION_MS);
      connection.destroy();
      for (let stalls = 0; stalls < 3; stalls++) {
        await cluster.advance(3000);
        cluster.partition(s1, s2);
        cluster.isolate(leader);
        await cluster.advance(stallMs);
        network.heal(s1.machine, s2.machine);
        network.heal(s2.machine, s1.machine);
        await cluster.advance(leaderLateMs);
        network.deliveryFilter = withoutQuorumPacketsFrom(leader);
        for (const { machine } of [s1, s2]) {
          network.heal(leader.machine, machine);
          network.heal(machine, leader.machine);
        }
        await cluster.advance(heartbeatsLateMs);
        cluster.heal();
      }
      assert.equal(leader.countEvents("termEnded"), 0);
      assert.ok(!leader.running.server.tree.sessions.has(session.sessionId), "the session has expired");
    },
  }),
);

/** Returns a delivery filter that holds back what a leader sends on its quorum connections. */
function withoutQuorumPacketsFrom({ machine }: ServerNode): NonNullable<SimNetwork["deliveryFilter"]> {
  return ({ remoteAddress, remotePort }, bytes) =>
    remoteAddress === machine.address && remotePort === QUORUM_PORT ? 0 : bytes.length;
}

export const scenarios: readonly Scenario[] = [
  {
    about: [],
    title: "a follower is partitioned while its leader has announced a long step",
    setupEdits: ANNOUNCED_MULTIS,
    async run() {
      const { cluster, server, holder, leader } = await open(1);
      const { zk } = await cluster.connect(leader);
      await cluster.waitFor(zk.multi().create("/a").create("/b").commit());
      await cluster.advance(10);
      cluster.isolate(server);
      await holder.assertAnsweredFor(UNTIL_SYNC_LIMIT);
    },
    mutants: [
      {
        bug: "the announcement excuses the leader's silence for initLimit",
        file: "zab/learner.ts",
        from: 'return this.#stepDown("the leader is silent",',
        to: `if (this.#options.isMasterExcused()) return void (this.#deadlineMs = this.#nowMs + ${TICK_MS});
          return this.#stepDown("the leader is silent",`,
        also: [
          {
            file: "ensemble/learner/learner-term.ts",
            from: "new Learner({",
            to: "new Learner({ isMasterExcused: () => peer.isExcused(this.masterId),",
          },
          { file: LONG_STEPS, from: "? syncTimeoutMs :", to: "? 2 * syncTimeoutMs :" },
        ],
        fails: ANSWERS_TOO_LONG,
      },
    ],
  },
  {
    about: [],
    title: "the leader is partitioned and replaced, and answers its client until syncLimit",
    async run() {
      const { cluster, holder, leader } = await open(3);
      const { followers, sim } = cluster;
      const startMs = sim.loop.nowMs;
      cluster.isolate(leader);
      await holder.pingFor(3000);
      assert.ok(followers.some(({ role }) => role === "leader"));
      await holder.assertAnsweredFor(UNTIL_SYNC_LIMIT, startMs);
      await holder.assertExpiresOnTime();
    },
  },
  {
    about: [],
    title: "the leader's quorum connections stall, and its election connections work",
    async run() {
      const { cluster, leader } = await open(3);
      cluster.sim.network.deliveryFilter = withoutQuorumPacketsFrom(leader);
      await cluster.until("the followers leave", () => cluster.followers.length === 0, 3000);
    },
  },
  {
    about: [],
    title: "the leader's quorum connections stall, and only its own votes can still reach a follower",
    async run() {
      const { cluster, leader } = await open(3);
      const { followers, sim } = cluster;
      // The leader's silence begins first, so its own timeout would run out before that of the followers.
      for (const follower of followers) cluster.partitionOneWay(follower, leader);
      await cluster.advance(300);
      sim.network.deliveryFilter = withoutQuorumPacketsFrom(leader);
      await cluster.until("a follower leads", () => followers.some(({ role }) => role === "leader"), 3000);
    },
  },
  ...stallsOfAllLinks,
  {
    about: [],
    title: "the leader hangs, an early election is followed by another, and a partitioned follower notices neither",
    async run() {
      const { cluster, server, holder, leader } = await open(1, { servers: 5 });
      cluster.isolate(server);
      leader.machine.freeze();
      await holder.pingFor(3000);
      const successor = cluster.leader;
      assert.notEqual(successor, leader);
      cluster.kill(successor);
      cluster.start(successor);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      { ...ADDED_TIMEOUT, bug: "a new leader adds nothing to the sessions", to: "0", fails: EXPIRES_EARLY },
      {
        ...ADDED_TIMEOUT,
        bug: "only the winner of the early election adds syncLimit to the sessions",
        to: "this.#machine.epoch === 2 ? settings.timeouts.syncTimeoutMs : 0",
        fails: EXPIRES_EARLY,
      },
    ],
  },
  {
    about: [],
    title: "the leader is partitioned for 5 s, and one member lacks the setting",
    async run() {
      const { cluster, holder, leader } = await open(1, SLOW_OBSERVER);
      cluster.isolate(leader);
      await holder.assertServedFor(5000);
    },
    mutants: [
      {
        bug: "the followers use the short timeout whatever the leader's heartbeats say",
        file: LEARNER_FAILOVER,
        from: "packetData(bool, packet)",
        to: "true",
        fails: TERM_ENDED,
      },
    ],
  },
  {
    about: [],
    title: "the link between the leader and one follower stalls for 5 s",
    async run() {
      const { cluster, server, holder, leader } = await open(1);
      cluster.partition(server, leader);
      await holder.assertServedFor(5000);
      cluster.heal();
      await holder.assertServedFor(SYNC_LIMIT_MS);
    },
  },
  {
    about: [],
    title: "the only remaining follower stops reading for 7 s, because it waits for its disk",
    async run() {
      const { cluster, server, holder, leader } = await open(1, { settings: ["replicationMemoryLimit=65536"] });
      const { zk } = await cluster.connect(leader);
      cluster.kill(cluster.firstThree[1]);
      cluster.disks.setSyncLatency(server, 7000, /log\./);
      // The second write waits in memory while the first is being synced, and exceeds the follower's backlog.
      const first = zk.create("/small");
      await cluster.advance(PING_MS);
      void Promise.allSettled([first, zk.create("/large", "x".repeat(20_000))]);
      await holder.assertServedFor(5000);
      cluster.disks.clearFaults();
      await holder.assertServedFor(SYNC_LIMIT_MS);
    },
  },
  {
    about: [],
    title: "a burst of writes puts both followers 6 s behind the leader's heartbeats",
    async run() {
      const { cluster, holder, leader } = await open(1);
      const { zk } = await cluster.connect(leader);
      const narrow = new Set(cluster.followers.map(({ machine }) => machine.address));
      cluster.sim.network.route = (from, to) =>
        from === leader.machine.address && narrow.has(to) ? { delayMs: 0, bytesPerMs: 10 } : { delayMs: 0 };
      void Promise.allSettled(Array.from({ length: 30 }, (_, index) => zk.create(`/${index}`, "x".repeat(2000))));
      await holder.assertServedFor(SYNC_LIMIT_MS);
    },
  },
];
