/**
 * Scenarios for a leader that has paused or was cut off, with `fastFailover`. If it has been replaced, it must log nothing, so that
 * it rejoins with a DIFF and keeps its clients. See docs/internals/fast-failover.md. The server with the highest ID leads first.
 */
import assert from "node:assert/strict";
import { ErrorCode, QuorumPacketType } from "@vivarium/core/protocol";
import { create, createContainer, type RawClient, remove, sync } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { isAnswered, SETTLE_MS } from "./leader-change.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SYNC_LIMIT_MS = 10_000;
/** The leader takes this for a pause, but its followers stay. */
const SHORT_PAUSE_MS = 1600;
/** The followers elect another leader. */
const LONG_PAUSE_MS = 3500;

async function open(settings: readonly string[] = [], { observers = 0 } = {}) {
  const config = (): string[] => ["fastFailover=true", "tickTime=2000", "syncLimit=5", ...settings];
  const cluster = await SimulatedCluster.open({ config, observers });
  const [follower, , leader] = cluster.firstThree;
  const idle = await cluster.rawSession(leader);
  await cluster.advance(1000);
  return { cluster, follower, leader, idle };
}

type Setup = Awaited<ReturnType<typeof open>>;

async function pause(cluster: SimulatedCluster, servers: readonly ServerNode[], ms: number): Promise<void> {
  for (const { machine } of servers) machine.freeze();
  await cluster.advance(ms);
  for (const { machine } of servers) machine.thaw();
}

const countTermEnds = ({ servers }: SimulatedCluster): number =>
  servers.reduce((sum, server) => sum + server.countEvents("termEnded"), 0);

const hasSucceeded = (client: RawClient, count = 1): boolean =>
  client.replies.length === count && client.replies.every(({ err }) => err === ErrorCode.OK);

const hasNode = ({ running }: ServerNode, path: string): boolean => running.server.tree.nodes.findPath(path) !== -1;

interface Source {
  readonly what: string;
  readonly settings?: readonly string[];
  /** Whether the work is done under the next leader too. */
  readonly survivesElection: boolean;
  /** Freezes the leader, and arranges for a proposal to be due when it wakes. Returns a test of whether that is done. */
  arrange(setup: Setup): Promise<() => boolean>;
}

const sources: readonly Source[] = [
  {
    what: "a write of its own client",
    survivesElection: true,
    async arrange({ cluster, leader }) {
      const client = await cluster.rawSession(leader);
      leader.machine.freeze();
      client.send(create("/a"));
      client.send(create("/a/b"));
      return () => hasSucceeded(client, 2);
    },
  },
  {
    what: "a write behind a sync that a quorum has just confirmed",
    survivesElection: true,
    async arrange({ cluster, leader }) {
      const client = await cluster.rawSession(leader);
      for (const follower of cluster.followers) cluster.partitionOneWay(follower, leader);
      client.send(sync("/"));
      client.send(create("/a"));
      await cluster.advance(SETTLE_MS);
      leader.machine.freeze();
      cluster.heal();
      return () => hasSucceeded(client, 2);
    },
  },
  ...(["leader", "follower"] as const).flatMap((role) =>
    (["new", "resumed"] as const).map(
      (kind): Source => ({
        what: `a ${kind} session on the ${role}`,
        survivesElection: false,
        async arrange(setup) {
          const { cluster, leader } = setup;
          const { session } = await cluster.rawSession(cluster.firstThree[1]);
          leader.machine.freeze();
          const client = cluster.rawClient(setup[role]);
          client.sendConnectRequest({ ...(kind === "resumed" && session), timeOut: 600_000 });
          return () => (client.connectResponse?.timeOut ?? 0) > 0;
        },
      }),
    ),
  ),
  {
    what: "a write of a follower's client",
    survivesElection: true,
    async arrange({ cluster, leader, follower }) {
      const client = await cluster.rawSession(follower);
      leader.machine.freeze();
      client.send(create("/a"));
      return () => hasSucceeded(client);
    },
  },
  {
    what: "more forwarded writes than its queue takes",
    settings: ["replicationMemoryLimit=65536"],
    survivesElection: true,
    async arrange({ cluster, leader, follower }) {
      const clients: RawClient[] = [];
      for (let i = 0; i < 100; i++) clients.push(await cluster.rawSession(follower));
      leader.machine.freeze();
      for (const [i, client] of clients.entries()) client.send(create(`/n${i}`));
      return () => clients.every((client) => hasSucceeded(client));
    },
  },
  {
    what: "the expiry of a session",
    survivesElection: false,
    async arrange({ cluster, leader }) {
      const { session, connection } = await cluster.rawSession(leader, null, 4000);
      connection.destroy();
      const { server } = leader.running;
      const [dueMs = Number.NaN] = [...(server.sessions.global.expirySets(server.nowMs) ?? [])][0] ?? [];
      await cluster.advance(dueMs - server.nowMs - SETTLE_MS);
      assert.equal(leader.countEvents("sessionExpired"), 0);
      leader.machine.freeze();
      return () => !leader.running.server.tree.sessions.has(session.sessionId);
    },
  },
  {
    what: "the deletion of a container",
    settings: ["znode.container.checkIntervalMs=1000"],
    survivesElection: true,
    async arrange({ cluster, leader }) {
      const client = await cluster.rawSession(leader);
      for (const request of [createContainer("/c"), create("/c/a"), remove("/c/a")]) await client.call(request);
      assert.ok(hasNode(leader, "/c"));
      leader.machine.freeze();
      return () => !hasNode(leader, "/c");
    },
  },
];

/** Asserts that the former leader follows at once, and still has its idle client. */
async function assertRejoins({ cluster, leader, idle }: Setup): Promise<void> {
  await cluster.until("the former leader follows", () => leader.role === "follower", 500);
  await cluster.advance(SETTLE_MS);
  assert.ok(await isAnswered(cluster, idle), "the former leader has kept its idle client");
}

const wakes = sources.flatMap(({ what, settings, survivesElection, arrange }): Scenario[] => [
  {
    about: [],
    title: `a leader that was replaced wakes to ${what}`,
    async run() {
      const setup = await open(settings);
      const { cluster, leader } = setup;
      const isDone = await arrange(setup);
      // The leader reads its input before it learns that its followers have left.
      await cluster.advance(SETTLE_MS);
      cluster.isolate(leader);
      await pause(cluster, [leader], LONG_PAUSE_MS);
      await cluster.advance(SETTLE_MS);
      cluster.heal();
      await assertRejoins(setup);
      if (survivesElection) await cluster.until(what, isDone, 2000);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: `a leader that was not replaced wakes to ${what}`,
    async run() {
      const setup = await open(settings);
      const { cluster, leader } = setup;
      const isDone = await arrange(setup);
      await pause(cluster, [leader], SHORT_PAUSE_MS);
      await cluster.until(what, isDone, 200);
      assert.equal(countTermEnds(cluster), 0);
      await cluster.assertConverges();
    },
  },
]);

const slowConfirmations = [
  { member: "the leader", serverId: 3 },
  { member: "an observer", serverId: 4 },
].map(
  ({ member, serverId }): Scenario => ({
    about: [],
    title: `a resumption on ${member} waits for longer than its session timeout until the leader is confirmed`,
    async run() {
      const { cluster, leader } = await open([], { observers: 1 });
      const { followers } = cluster;
      const first = await cluster.rawSession(leader, null, 4000);
      for (const { machine } of followers) machine.freeze();
      await pause(cluster, [leader], SHORT_PAUSE_MS);
      first.connection.destroy();
      const client = cluster.rawClient(cluster.servers[serverId - 1] as ServerNode);
      client.sendConnectRequest({ ...first.session, timeOut: 4000 });
      await pause(cluster, followers, 6800);
      await cluster.until("a ConnectResponse", () => client.connectResponse !== undefined, 200);
      assert.equal(client.connectResponse?.timeOut, 4000);
      await cluster.assertConverges();
    },
  }),
);

const shortPartitions = [
  { when: "after its followers have left", writeMs: 2500 },
  { when: "just after the partition", writeMs: 3020 },
].map(
  ({ when, writeMs }): Scenario => ({
    about: [],
    title: `a leader is cut off for 3 s, and gets a write ${when}`,
    async run() {
      const setup = await open();
      const { cluster, leader } = setup;
      const client = await cluster.rawSession(leader);
      cluster.isolate(leader);
      for (let passedMs = 0; passedMs <= 3020; passedMs += 20) {
        if (passedMs === writeMs) client.send(create("/a"));
        if (passedMs === 3000) cluster.heal();
        await cluster.advance(20);
      }
      await assertRejoins(setup);
      await cluster.until("the write", () => hasSucceeded(client), 1000);
      await cluster.assertConverges();
    },
  }),
);

export const scenarios: readonly Scenario[] = [
  ...wakes,
  {
    about: [],
    title: "a leader that was replaced wakes in a partition, which hides that its followers have left",
    async run() {
      const setup = await open();
      const { cluster, leader } = setup;
      const client = await cluster.rawSession(leader);
      cluster.isolate(leader);
      await pause(cluster, [leader], LONG_PAUSE_MS);
      client.send(create("/a"));
      const connecting = cluster.rawClient(leader);
      connecting.sendConnectRequest({ timeOut: 600_000 });
      await cluster.advance(3000);
      assert.ok(await isAnswered(cluster, setup.idle), "it answers reads and pings meanwhile");
      cluster.heal();
      await assertRejoins(setup);
      await cluster.until("the write", () => hasSucceeded(client), 1000);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a leader that wakes in a lasting partition closes its connections at syncLimit, without a hold",
    async run() {
      const { cluster, leader, idle } = await open();
      cluster.isolate(leader);
      await pause(cluster, [leader], LONG_PAUSE_MS);
      await cluster.until("the term ends", () => !leader.isServing, SYNC_LIMIT_MS);
      await cluster.advance(SETTLE_MS);
      assert.ok(idle.isClosed);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a leader pauses again, and is replaced, while the answers to its PING round are in flight",
    async run() {
      const setup = await open();
      const { cluster, leader } = setup;
      const client = await cluster.rawSession(leader);
      leader.machine.freeze();
      await cluster.advance(SHORT_PAUSE_MS);
      client.send(create("/a"));
      for (const follower of cluster.followers)
        cluster.startHoldingBefore(follower, leader, ({ type }) => type === QuorumPacketType.PING);
      leader.machine.thaw();
      await cluster.advance(SETTLE_MS);
      leader.machine.freeze();
      cluster.heal();
      await pause(cluster, [leader], LONG_PAUSE_MS);
      await assertRejoins(setup);
      await cluster.until("the write", () => hasSucceeded(client), 1000);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a leader that runs for less than a round trip between its pauses still commits",
    async run() {
      const { cluster, leader } = await open();
      const client = await cluster.rawSession(leader);
      cluster.sim.network.route = () => ({ delayMs: 20 });
      leader.machine.freeze();
      client.send(create("/a"));
      for (let pauses = 0; pauses < 6; pauses++) {
        await pause(cluster, [leader], SHORT_PAUSE_MS);
        await cluster.advance(10);
      }
      assert.ok(hasSucceeded(client));
      assert.equal(countTermEnds(cluster), 0);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "all members pause, and the leader wakes 3 s before the others",
    async run() {
      const { cluster, leader } = await open();
      const client = await cluster.rawSession(leader);
      const { followers } = cluster;
      for (const { machine } of followers) machine.freeze();
      await pause(cluster, [leader], LONG_PAUSE_MS);
      client.send(create("/a"));
      await pause(cluster, followers, 3000);
      await cluster.until("the write", () => hasSucceeded(client), 200);
      assert.equal(countTermEnds(cluster), 0);
      await cluster.assertConverges();
    },
  },
  ...slowConfirmations,
  ...shortPartitions,
  {
    about: [],
    title: "a client gives up on a follower during the leader's pause, and resumes its session on the leader",
    async run() {
      const { cluster, leader, follower } = await open();
      const { session } = await cluster.rawSession(cluster.firstThree[1]);
      leader.machine.freeze();
      const abandoned = cluster.rawClient(follower);
      abandoned.sendConnectRequest({ ...session, timeOut: 600_000 });
      await cluster.advance(SETTLE_MS);
      const client = cluster.rawClient(leader);
      client.sendConnectRequest({ ...session, timeOut: 600_000 });
      await pause(cluster, [leader], SHORT_PAUSE_MS);
      await cluster.advance(SETTLE_MS);
      assert.equal(await client.outcome(create("/a")), "OK");
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a leader that waits to be confirmed opens local sessions",
    async run() {
      const { cluster, leader } = await open(["localSessionsEnabled=true"]);
      cluster.isolate(leader);
      await pause(cluster, [leader], SHORT_PAUSE_MS);
      const { session } = await cluster.rawSession(leader);
      assert.ok(await isAnswered(cluster, await cluster.rawSession(leader, session)));
      assert.equal(leader.countEvents("termEnded"), 0);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a leader pauses during an fsync, and blames the pause and not its disk",
    async run() {
      const { cluster, leader } = await open();
      const client = await cluster.rawSession(leader);
      const messages: string[] = [];
      leader.onLog = ({ message, fields }) => messages.push(`${message} ${fields?.["reason"]}`);
      // An fsync that is stopped together with its process ends shortly after the pause.
      cluster.disks.setSyncLatency(leader, LONG_PAUSE_MS + 2 * SETTLE_MS, /log\./);
      client.send(create("/a"));
      await cluster.advance(SETTLE_MS);
      cluster.disks.clearFaults();
      await pause(cluster, [leader], LONG_PAUSE_MS);
      await cluster.until("the former leader follows", () => leader.role === "follower");
      assert.match(messages.join("\n"), /this server has paused/);
      assert.doesNotMatch(messages.join("\n"), /disk/);
      assert.equal(leader.running.status().stats.slowSyncs, 0);
      await cluster.assertConverges();
    },
  },
];
