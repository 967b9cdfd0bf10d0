/**
 * Scenarios in which a firewall has forgotten the election connections, which are idle while a leader serves. See
 * "Dead connections" in docs/internals/quorum-protocol.md.
 */
import assert from "node:assert/strict";
import type { ServerNode } from "../ensemble/server-node.ts";
import { ELECTION_PORT, serverAddress, serverName } from "../ensemble/zoo-cfg.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedClusterOptions } from "./topology.ts";

const SYNC_LIMIT_MS = 10_000;
const IDLE_MS = 5000;
const SLOW_LINK_MS = 300;

interface Failure {
  readonly what: string;
  readonly fastFailover: boolean;
  readonly inject: (cluster: SimulatedCluster, leader: ServerNode) => void;
  /** The time within which the other servers serve again. */
  readonly withinMs: number;
}

const KILL: Failure = {
  what: "is killed",
  fastFailover: false,
  inject: (cluster, leader) => cluster.kill(leader),
  withinMs: 1000,
};
const HANG: Failure = {
  what: "hangs with fastFailover",
  fastFailover: true,
  inject: (_, leader) => leader.machine.freeze(),
  withinMs: 3500,
};
const FAILURES: readonly Failure[] = [
  KILL,
  HANG,
  { ...HANG, what: "hangs without fastFailover", fastFailover: false, withinMs: SYNC_LIMIT_MS + 2000 },
  { ...KILL, what: "hands over", inject: (_, leader) => leader.stop() },
];

interface Setup extends Omit<SimulatedClusterOptions, "config"> {
  /** Only for three voters. Default: the highest ID. */
  readonly leaderId?: number;
  readonly settings?: readonly string[];
  /** The one-way delay between the servers. */
  readonly delayMs?: number;
}

/** Opens a cluster, and has the network forget its election connections. */
async function open({ fastFailover }: Failure, setup: Setup): Promise<SimulatedCluster> {
  const { leaderId, settings = [], delayMs = 0, ...options } = setup;
  const config = (): string[] => ["tickTime=2000", `fastFailover=${fastFailover}`, ...settings];
  const cluster = await SimulatedCluster.open({ ...options, config });
  if (leaderId !== undefined) await makeLeader(cluster, leaderId);
  cluster.sim.network.route = () => ({ delayMs });
  await cluster.advance(2 * IDLE_MS);
  assert.ok(cluster.sim.network.forgetIdleConnections(IDLE_MS, ELECTION_PORT) >= cluster.servers.length);
  return cluster;
}

/** Lets server 1 or 2 win an election, because the other one lacks a write. */
async function makeLeader(cluster: SimulatedCluster, id: number): Promise<void> {
  const [s1, s2, s3] = cluster.firstThree;
  if (id !== s3.id) {
    const behind = id === s1.id ? s2 : s1;
    cluster.kill(behind);
    await cluster.write(s3, "/before");
    cluster.kill(s3);
    for (const server of [behind, s3]) {
      cluster.start(server);
      await cluster.waitUntilServing();
    }
  }
  assert.equal(cluster.leader.id, id);
}

function failover(title: string, failure: Failure, setup: Setup): Scenario {
  return {
    about: ["ZOOKEEPER-1748"],
    title: `the election connections are forgotten, and ${title}`,
    async run() {
      const cluster = await open(failure, setup);
      const { leader } = cluster;
      const others = cluster.servers.filter((server) => server !== leader);
      failure.inject(cluster, leader);
      const haveLeader = (): boolean =>
        others.some(({ role }) => role === "leader") && others.every(({ isServing }) => isServing);
      // An election, a new connection and a sync take about ten round trips together.
      await cluster.until("the others serve", haveLeader, failure.withinMs + 20 * (setup.delayMs ?? 0));
      await cluster.write(others[0] as ServerNode, "/after");
      leader.machine.thaw();
      await cluster.until("the old leader has stepped down", () => leader.role !== "leader");
      await cluster.assertConverges();
    },
  };
}

/** A response that is merely slow must not cost the connection, and with it the votes in flight. */
function healthyLinks(delayMs: number): Scenario {
  return {
    about: [],
    title: `the leader hangs, and healthy election connections with a delay of ${delayMs} ms are kept`,
    async run() {
      const config = (): string[] => ["tickTime=2000", "fastFailover=true"];
      const cluster = await SimulatedCluster.open({ config, hostOf: serverAddress });
      const { leader, followers } = cluster;
      cluster.sim.network.route = () => ({ delayMs });
      await cluster.advance(IDLE_MS);
      leader.machine.freeze();
      const haveLeader = (): boolean =>
        followers.some(({ role }) => role === "leader") && followers.every(({ isServing }) => isServing);
      // The short timeout, and then a poll, an election and a sync.
      await cluster.until("the others serve", haveLeader, 2500 + 13 * delayMs);
      leader.machine.thaw();
      await cluster.until("the old leader has stepped down", () => leader.role !== "leader");
      await cluster.assertConverges();
    },
  };
}

export const scenarios: readonly Scenario[] = [
  ...[SLOW_LINK_MS, 2 * SLOW_LINK_MS].map(healthyLinks),
  ...FAILURES.flatMap((failure) =>
    [1, 2, 3].flatMap((leaderId) => [
      failover(`leader ${leaderId} ${failure.what}`, failure, { leaderId, hostOf: serverAddress }),
      failover(`leader ${leaderId} ${failure.what}, with host names`, failure, { leaderId, hostOf: serverName }),
    ]),
  ),
  ...[KILL, HANG].flatMap((failure) => [
    failover(`the leader of five voters and an observer ${failure.what}`, failure, { servers: 5, observers: 1 }),
    failover(`the leader ${failure.what}, on slow links`, failure, { delayMs: SLOW_LINK_MS }),
    failover(`the leader of five voters ${failure.what}, on slow links`, failure, {
      servers: 5,
      delayMs: SLOW_LINK_MS,
    }),
  ]),
  failover("the leader is killed, without Apache's reachability check", KILL, {
    settings: ["multiAddress.reachabilityCheckEnabled=false"],
  }),
  ...[1, 3].map(
    (id): Scenario => ({
      about: ["ZOOKEEPER-1748"],
      title: `the election connections are forgotten, and follower ${id} must find its leader again`,
      async run() {
        // The other servers send nothing, so the lowest ID too must get its connections replaced by itself.
        const cluster = await open(KILL, { leaderId: 2 });
        const follower = cluster.servers[id - 1] as ServerNode;
        cluster.sim.network.resetOneEnd(follower.machine, cluster.leader.machine);
        await cluster.waitUntilNotServing(follower);
        await cluster.until("the follower rejoins", () => follower.isServing, 1000);
        await cluster.assertConverges();
      },
    }),
  ),
];
