/**
 * Scenarios for `fastFailover`: a response tells a client that its session will last for another timeout, and no leader
 * may expire the session before then. See docs/internals/fast-failover.md. The server with the highest ID leads first.
 */
import assert from "node:assert/strict";
import { ping, type RawClient } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { OPERATOR } from "../ensemble/zoo-cfg.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedClusterOptions } from "./topology.ts";

/** A session timeout that is shorter than a lease, and one that outlasts {@link loseMinority}. */
const SHORT_MS = 400;
const LONG_MS = 5000;
const PING_MS = 50;
const BROKEN_PROMISE = /the session expired \d+ ms before its client could expect it/;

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

  get isExpired(): boolean {
    return this.#cluster.servers.some((server) => server.countEvents("sessionExpired") > 0);
  }

  async pingFor(ms: number): Promise<void> {
    const { loop } = this.#cluster.sim;
    for (const endMs = loop.nowMs + ms; loop.nowMs < endMs; ) {
      if (this.isExpired) this.#expiredMs ??= loop.nowMs;
      this.#sentMs.push(loop.nowMs);
      this.#client.send(ping);
      await this.#cluster.advance(PING_MS);
    }
  }

  async assertExpiresOnTime(): Promise<void> {
    await this.pingFor(6000);
    assert.ok(this.#expiredMs !== undefined, "the session expires");
    const promisedMs =
      (this.#sentMs[this.#client.replies.length - 1] ?? Number.NaN) +
      (this.#client.connectResponse?.timeOut ?? Number.NaN);
    const earlyMs = Math.ceil(promisedMs - this.#expiredMs);
    assert.ok(earlyMs <= 0, `the session expired ${earlyMs} ms before its client could expect it`);
  }
}

interface Setup extends SimulatedClusterOptions {
  readonly settings?: readonly string[];
  readonly timeoutMs?: number;
}

async function open(serverId: number, { settings = [], timeoutMs = SHORT_MS, ...options }: Setup = {}) {
  const config = (): string[] => ["fastFailover=true", "tickTime=100", "initLimit=200", "syncLimit=100", ...settings];
  const cluster = await SimulatedCluster.open({ ...options, config });
  const server = cluster.servers[serverId - 1] as ServerNode;
  const holder = new Holder(cluster, await cluster.rawSession(server, null, timeoutMs));
  await holder.pingFor(2500);
  assert.ok(!holder.isExpired);
  return { cluster, server, holder, leader: cluster.leader };
}

/** Freezes the servers until the others have elected a leader, and partitions them from those for good. */
async function loseMinority(cluster: SimulatedCluster, holder: Holder, minority: readonly ServerNode[]): Promise<void> {
  for (const server of minority) {
    server.machine.freeze();
    for (const other of cluster.servers) if (!minority.includes(other)) cluster.partition(server, other);
  }
  await holder.pingFor(4500);
  for (const server of minority) server.machine.thaw();
}

const OBSERVER_MASTERS = { observers: 1, settings: ["observerMasterPort=2191"] };
const RECONFIG = { settings: ["reconfigEnabled=true", `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`] };

export const scenarios: readonly Scenario[] = [
  {
    about: [],
    title: "a leader that was frozen does not know that it has been replaced",
    async run() {
      const { cluster, holder, leader } = await open(3, { timeoutMs: LONG_MS });
      await loseMinority(cluster, holder, [leader]);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "a server responds without a lease",
        file: "connections/lease.ts",
        from: "if (nowMs < this.#untilMs)",
        to: "if (true)",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "a replaced leader of five voters still has one follower",
    async run() {
      const { cluster, server, holder, leader } = await open(1, { servers: 5, timeoutMs: LONG_MS });
      await loseMinority(cluster, holder, [leader, server]);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "a leader grants more than its own lease",
        file: "ensemble/lease/lease-grantor.ts",
        from: "lease.untilMs - clock.monotonicMs()",
        to: "timing.leaseMs",
        fails: BROKEN_PROMISE,
      },
      {
        bug: "one follower is enough to renew the leader's lease",
        file: "zab/ping-rounds.ts",
        from: "this.#membership.hasQuorum((id) => followedMs(id) >= ms)",
        to: "ms < nowMs",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "a replaced leader has a quorum only of the membership that it has proposed",
    async run() {
      const { cluster, server, holder, leader } = await open(4, { ...RECONFIG, servers: 5, timeoutMs: LONG_MS });
      const { zk } = await cluster.connect(leader);
      await cluster.waitFor(zk.addAuth("digest", OPERATOR.password));
      // Servers 4 and 5 are a quorum of the proposed voters 3, 4 and 5. The other three never see the proposal.
      for (const other of cluster.firstThree) cluster.partition(leader, other);
      zk.reconfig({ leaving: "1,2" }).catch(() => {});
      await holder.pingFor(100);
      await loseMinority(cluster, holder, [leader, server]);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "a quorum of either membership renews the leader's lease",
        file: "zab/ping-rounds.ts",
        from: "hasQuorum((id) => followedMs(id) >= ms)",
        to: "hasOneQuorum((id) => followedMs(id) >= ms)",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "the leader is killed and replaced at once, and a partitioned follower does not notice",
    async run() {
      const { cluster, server, holder, leader } = await open(1, { servers: 5 });
      cluster.isolate(server);
      cluster.kill(leader);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "a new leader does not wait for earlier leases",
        file: "ensemble/leader/leader-term.ts",
        from: "timing === null ? 0 : EARLIER_LEASES_MS",
        to: "0",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "a client resumes its session with a longer timeout, and then the leader is killed",
    async run() {
      const { cluster, server, leader } = await open(1, { timeoutMs: LONG_MS });
      const { session } = await cluster.rawSession(server, null, SHORT_MS);
      const holder = new Holder(cluster, await cluster.rawSession(server, session, 2 * LONG_MS));
      await holder.pingFor(100);
      cluster.kill(leader);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "the server grants the longer timeout",
        file: "service/zookeeper-server.ts",
        from: "this.tree.sessions.get(id) ?? resumption.timeoutMs",
        to: "resumption.timeoutMs",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "a follower's reports do not reach the leader",
    async run() {
      const { cluster, server, holder, leader } = await open(1);
      cluster.partitionOneWay(server, leader);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "the timeouts of its sessions keep running",
        file: "ensemble/leader/report-clocks.ts",
        from: "return nowMs - this.#completeUntilMs > this.#maxAgeMs;",
        to: "return false;",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "the leader's connection to a partitioned follower is reset, and the follower does not notice",
    async run() {
      const { cluster, server, holder, leader } = await open(1);
      cluster.isolate(server);
      cluster.sim.network.resetOneEnd(leader.machine, server.machine);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "the leader does not wait for that follower's lease",
        file: "ensemble/leader/reported-sessions.ts",
        from: "if (leaseMs === null)",
        to: "if (true)",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "an observer is partitioned from its observer master",
    async run() {
      const { cluster, server, holder } = await open(4, OBSERVER_MASTERS);
      cluster.isolate(server);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "the observer master does not keep that observer's sessions alive",
        file: "ensemble/learner/serving-learner.ts",
        from: "this.#observerPort?.creditStalls();",
        to: "",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "an observer master and its observer are partitioned from the leader",
    async run() {
      const { cluster, server, holder } = await open(4, { ...OBSERVER_MASTERS, timeoutMs: LONG_MS });
      const master = cluster.servers[(server.running.status().ensemble?.masterId ?? 0) - 1] as ServerNode;
      await loseMinority(cluster, holder, [master, server]);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "an observer master grants more than its own lease",
        file: "ensemble/lease/lease-grantor.ts",
        from: "lease.untilMs - clock.monotonicMs()",
        to: "timing.leaseMs",
        fails: BROKEN_PROMISE,
      },
    ],
  },
  {
    about: [],
    title: "an idle client of a follower pings while its expiry is being committed",
    async run() {
      const { cluster, holder } = await open(1);
      for (const server of cluster.servers) cluster.disks.setSyncLatency(server, 300, /log\./);
      await cluster.until("the session expires", () => holder.isExpired, 3000);
      await holder.assertExpiresOnTime();
    },
    mutants: [
      {
        bug: "the follower serves a session that has been idle for its timeout",
        file: "ensemble/learner/learner-sessions.ts",
        from: "nowMs >= session.dueMs",
        to: "false",
        fails: BROKEN_PROMISE,
      },
    ],
  },
];
