/**
 * Scenarios for sessions that end or move while their connections are held through a leader change. See
 * docs/internals/held-connections.md. The server with the highest ID leads first.
 */
import assert from "node:assert/strict";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { create, type RawClient } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import {
  crash,
  isAnswered,
  isGranted,
  LONG_HOLD,
  LONG_SYNC_LIMIT,
  MISSED_COMMITS,
  pingUntil,
  replaceLeader,
  resetLinks,
  SETTLE_MS,
  startResuming,
} from "./leader-change.ts";
import type { Mutant, Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

// Ends of sessions

const expiries = MISSED_COMMITS.map(
  ({ where, isFirstMissed }): Scenario => ({
    about: [],
    title: `a follower finds the end of a held connection's session in ${where}`,
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, , s3] = cluster.firstThree;
      const client = await cluster.rawSession(s1);
      cluster.startHoldingBefore(s3, s1, isFirstMissed);
      s3.running.server.closeSession(client.session.sessionId);
      await cluster.advance(SETTLE_MS);
      assert.ok(await isAnswered(cluster, client), "the follower has not learned of the end");
      await replaceLeader(cluster);
      assert.ok(!(await isAnswered(cluster, client)), "no server answers for a session that has ended");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "a connection continues without a session in the tree",
        file: "service/zookeeper-server.ts",
        from: "!previous.isLocal && !this.tree.sessions.has(previous.id)",
        to: "false",
        also: [{ file: "connections/client-listener.ts", from: "this.held.closeOnTxn(connection, txn);", to: ";" }],
        fails: /no server answers for a session that has ended/,
      },
    ],
  }),
);

const TIMEOUT_MS = 9000;

/** Partitions S1, which answers its client for almost syncLimit while the others start a new term. Then heals the network. */
async function missLeaderChange(): Promise<{ cluster: SimulatedCluster; s1: ServerNode; client: RawClient }> {
  const cluster = await SimulatedCluster.open({ config: () => [LONG_HOLD, "syncLimit=10"] });
  const [s1, s2, s3] = cluster.firstThree;
  const client = await cluster.rawSession(s1, null, TIMEOUT_MS);
  const { loop } = cluster.sim;
  const untilMs = loop.nowMs + 1800;
  cluster.isolate(s1);
  cluster.kill(s3);
  cluster.start(s3);
  await cluster.waitUntilServing(s2, s3);
  await pingUntil(cluster, client, () => loop.nowMs >= untilMs);
  resetLinks(cluster, s1);
  cluster.heal();
  return { cluster, s1, client };
}

const repeatedPartitions: readonly Scenario[] = [
  {
    about: [],
    title: "a follower that was partitioned for almost syncLimit is partitioned again right after UPTODATE",
    async run() {
      const { cluster, s1, client } = await missLeaderChange();
      cluster.startHoldingBefore(s1, cluster.leader, ({ type }) => type === QuorumPacketType.REQUEST);
      await cluster.waitUntilNotServing(s1);
      await cluster.waitUntilServing(s1);
      cluster.isolate(s1);
      assert.ok(!client.isClosed, "the connection is held");
      client.take();
      await pingUntil(cluster, client, () => client.isClosed);
      assert.equal(client.replies.length, 0, "a follower does not answer until a leader has heard of the session");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "it continues its connections without a sync",
        file: "ensemble/learner/serving-learner.ts",
        from: "this.#path.catchUp(done, touches);",
        to: "done();",
        fails: /does not answer until a leader has heard of the session/,
      },
    ],
  },
  {
    about: [],
    title: "a follower that was partitioned for almost syncLimit is partitioned again right after its sync",
    async run() {
      const { cluster, s1, client } = await missLeaderChange();
      const { loop } = cluster.sim;
      let syncedMs = Number.NaN;
      // Only the sync can tell the leader of the session, because no later PING response arrives.
      cluster.startHoldingBefore(s1, cluster.leader, ({ type }) => {
        if (type === QuorumPacketType.REQUEST) syncedMs = loop.nowMs;
        return type === QuorumPacketType.PING && !Number.isNaN(syncedMs);
      });
      await cluster.until("the follower syncs", () => !Number.isNaN(syncedMs));
      assert.ok(await isAnswered(cluster, client), "the connection continues");
      await cluster.until("the session expires", () => cluster.leader.countEvents("sessionExpired") > 0);
      assert.ok(loop.nowMs >= syncedMs + TIMEOUT_MS, "the session lasts for a whole timeout after the sync");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the sync lists no sessions",
        file: "ensemble/learner/serving-learner.ts",
        from: "this.#path.catchUp(done, touches);",
        to: "this.#path.catchUp(done);",
        fails: /the session lasts for a whole timeout after the sync/,
      },
    ],
  },
];

const ENDED_SESSION_GRANTED = /a session that has ended is not resumed/;

const VALID_REPLY: Mutant = {
  bug: "the reply to REVALIDATE does not check the session again",
  file: "ensemble/leader/serving-leader.ts",
  from: "valid: session?.closing === false",
  to: "valid: session !== null",
  fails: ENDED_SESSION_GRANTED,
};

const VALID_RESPONSE: Mutant = {
  bug: "the ConnectResponse does not check the session again",
  file: "sessions/session-tracker.ts",
  from: 'session.closing ? "expired" : session',
  to: "session",
  fails: ENDED_SESSION_GRANTED,
};

const endsDuringResumption = [
  { member: "the leader", serverId: 3, mutant: VALID_RESPONSE },
  { member: "a follower", serverId: 1, mutant: VALID_REPLY },
  { member: "the observer of a follower", serverId: 4, mutant: VALID_REPLY },
].map(
  ({ member, serverId, mutant }): Scenario => ({
    about: [],
    title: `the end of a session is committed in one batch with its resumption on ${member}`,
    async run() {
      const config = () => [LONG_SYNC_LIMIT, "observerMasterPort=2191"];
      const cluster = await SimulatedCluster.open({ observers: 1, config });
      const [s1, s2, s3] = cluster.firstThree;
      const client = await cluster.rawSession(s2);
      // The resumption and the closeSession both wait for the fsync of an earlier write.
      await cluster.write(s3, "/before");
      for (const voter of [s1, s2, s3]) cluster.disks.setSyncLatency(voter, 1000, /log\./);
      await cluster.writeWithoutWaiting(s3, "/slow");
      await cluster.advance(SETTLE_MS);
      // The session ends before a quorum has answered the leader's PING, so there is no early answer.
      for (const follower of [s1, s2]) cluster.partitionOneWay(s3, follower);
      const resuming = startResuming(cluster, cluster.servers[serverId - 1] as ServerNode, client);
      await cluster.advance(SETTLE_MS);
      s3.running.server.closeSession(client.session.sessionId);
      cluster.heal();
      await cluster.until("a ConnectResponse", () => resuming.connectResponse !== undefined || resuming.isClosed);
      assert.ok(!isGranted(resuming), "a session that has ended is not resumed");
      assert.ok(resuming.connectResponse !== undefined, "the client is told of the end");
      await cluster.assertConverges();
    },
    mutants: [mutant],
  }),
);

// Moves

const STALE_WRITE = /no write of the old connection applies/;

/** Delivers a write that the network has delayed, and returns whether it applies. */
async function appliesDelayedWrite(cluster: SimulatedCluster, client: RawClient): Promise<boolean> {
  if (!client.isClosed) client.send(create("/delayed"));
  await cluster.advance(SETTLE_MS);
  return (await cluster.read(cluster.leader, "/delayed")) !== null;
}

const MOVE_IGNORED: Mutant = {
  bug: "members ignore the records of resumptions",
  file: "connections/session-connections.ts",
  from: "connection.latestResumptionZxid = zxid;",
  to: ";",
  fails: STALE_WRITE,
};

const MOVED_IS_HELD: Mutant = {
  bug: "a connection whose session has moved is held",
  file: "connections/held-connections.ts",
  from: "else if (connection.hasMoved)",
  to: "else if (false)",
  fails: STALE_WRITE,
};

const LATE_MOVE_IGNORED: Mutant = {
  bug: "a move is checked only when the hold begins",
  file: "connections/held-connections.ts",
  from: 'this.close(connection, "session_moved");',
  to: ";",
  fails: STALE_WRITE,
};

const moves = [{ where: "a commit", isFirstMissed: null }, ...MISSED_COMMITS].map(
  ({ where, isFirstMissed }): Scenario => ({
    about: [],
    title: `a write is delayed past a move and a leader change, and the old server finds the move in ${where}`,
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      const old = await cluster.rawSession(s1);
      if (isFirstMissed !== null) cluster.startHoldingBefore(s3, s1, isFirstMissed);
      const moved = await cluster.rawSession(s2, old.session);
      assert.ok(await isAnswered(cluster, old), "a move does not close the old connection");
      await replaceLeader(cluster);
      assert.ok(!(await appliesDelayedWrite(cluster, old)), "no write of the old connection applies");
      assert.equal(await moved.outcome(create("/moved")), "OK");
      await cluster.assertConverges();
    },
    mutants: isFirstMissed === null ? [MOVE_IGNORED, MOVED_IS_HELD] : [LATE_MOVE_IGNORED],
  }),
);

const moveFromLeader: Scenario = {
  about: [],
  title: "a write to the leader is delayed past a move, a later write and the end of the term",
  async run() {
    const cluster = await SimulatedCluster.open();
    const [s1, , s3] = cluster.firstThree;
    const old = await cluster.rawSession(s3);
    const moved = await cluster.rawSession(s1, old.session);
    assert.equal(await moved.outcome(create("/later")), "OK");
    resetLinks(cluster, s3);
    await cluster.waitUntilNotServing(s3);
    await cluster.waitUntilServing();
    assert.ok(!(await appliesDelayedWrite(cluster, old)), "no write of the old connection applies");
    await cluster.assertConverges();
  },
  mutants: [MOVED_IS_HELD],
};

const uncommittedEnd: Scenario = {
  about: [],
  title: "clients resume their sessions on a leader and a follower that cannot commit the end of those sessions",
  async run() {
    const cluster = await SimulatedCluster.open({ servers: 5 });
    const [s1] = cluster.firstThree;
    const minority = cluster.servers.slice(3);
    const clients = [await cluster.rawSession(s1), await cluster.rawSession(s1)];
    for (const server of minority) for (const other of cluster.firstThree) cluster.partition(server, other);
    for (const { session } of clients) cluster.leader.running.server.closeSession(session.sessionId);
    const resuming: RawClient[] = [];
    // The follower's client is first, because a reply to REVALIDATE also waits for earlier resumptions.
    for (const [index, server] of minority.entries()) {
      resuming.push(startResuming(cluster, server, clients[index] as RawClient));
      await cluster.advance(SETTLE_MS);
    }
    crash(cluster, ...minority);
    await cluster.waitUntilServing();
    await cluster.advance(SETTLE_MS);
    for (const [index, old] of clients.entries()) assert.equal(await old.outcome(create(`/n${index}`)), "OK");
    assert.ok(!resuming.some(({ connectResponse }) => connectResponse), "an end that is lost was never reported");
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "the ConnectResponse for a closing session is sent at once",
      file: "sessions/session-tracker.ts",
      from: "this.get(id) === undefined || this.#logResumption",
      to: "session === null || this.#logResumption",
      fails: /an end that is lost was never reported/,
    },
    {
      bug: "the reply to REVALIDATE for a closing session is sent at once",
      file: "ensemble/leader/serving-leader.ts",
      from: "if (this.#sessions.get(sessionId) !== undefined)",
      to: "if (session !== null)",
      fails: /an end that is lost was never reported/,
    },
  ],
};

const OLD_CONNECTION_STAYS: Mutant = {
  bug: "a ConnectRequest leaves the old connection open",
  file: "connections/session-connections.ts",
  from: "this.#bySession.get(sessionId)?.close(",
  to: "void (",
  also: [{ file: "service/zookeeper-server.ts", from: 'held.forget(previous, "session_moved")', to: "undefined" }],
  fails: STALE_WRITE,
};

const movesOnOneServer = [
  {
    state: "held",
    async prepare(cluster: SimulatedCluster): Promise<{ first: RawClient; old: RawClient }> {
      const [s1, s2, s3] = cluster.firstThree;
      const first = await cluster.rawSession(s1);
      crash(cluster, s3);
      await cluster.holdBefore(s2, s1, ({ type }) => type === QuorumPacketType.SYNC);
      cluster.start(s3);
      return { first, old: first };
    },
  },
  {
    state: "waiting for its ConnectResponse",
    async prepare(cluster: SimulatedCluster): Promise<{ first: RawClient; old: RawClient }> {
      const [s1, s2, s3] = cluster.firstThree;
      const first = await cluster.rawSession(s2);
      const old = startResuming(cluster, s1, first);
      await cluster.holdBefore(s3, s1, ({ type }) => type === QuorumPacketType.REVALIDATE);
      return { first, old };
    },
  },
].map(
  ({ state, prepare }): Scenario => ({
    about: [],
    title: `a client resumes its session on the server where its old connection is ${state}`,
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1] = cluster.firstThree;
      const { first, old } = await prepare(cluster);
      assert.ok(!old.isClosed);
      const moved = startResuming(cluster, s1, first);
      await cluster.advance(SETTLE_MS);
      cluster.heal();
      await cluster.until("the session is resumed", () => isGranted(moved));
      assert.ok(!(await appliesDelayedWrite(cluster, old)), "no write of the old connection applies");
      await cluster.waitUntilServing();
      await replaceLeader(cluster);
      assert.ok(await isAnswered(cluster, moved), "the new connection continues under the next leader");
      await cluster.assertConverges();
    },
    mutants: [OLD_CONNECTION_STAYS],
  }),
);

// Capabilities

const NO_HOLD = "connectionHoldMs=0";
const NOT_CLOSED = /the connection is closed/;

const incapableVoter: Scenario = {
  about: [],
  title: "a term ends while a voter does not log resumptions",
  async run() {
    const cluster = await SimulatedCluster.open({ config: (id) => (id === 1 ? [NO_HOLD] : []) });
    const [s1, s2, s3] = cluster.firstThree;
    const client = await cluster.rawSession(s2);
    crash(cluster, s1, s3);
    await cluster.advance(SETTLE_MS);
    assert.ok(client.isClosed, "the connection is closed at once");
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "only the leader's capability is checked when a hold begins",
      file: "ensemble/connection-hold.ts",
      from: "!this.#isPossible ||",
      to: "",
      fails: NOT_CLOSED,
    },
  ],
};

const VOTERS_UNCHECKED = {
  bug: "the voters are not checked again when a hold ends",
  file: "ensemble/connection-hold.ts",
  from: "this.#votersWithoutAnnouncement.length > 0",
  to: "false",
  fails: NOT_CLOSED,
};

const LEADER_UNCHECKED = {
  bug: "the new leader is not checked",
  file: "ensemble/connection-hold.ts",
  from: "(leaderCapabilities & needed) === needed",
  to: "true",
  fails: NOT_CLOSED,
};

const downgrades = [
  { role: "follower", serverId: 2, setting: NO_HOLD, mutant: VOTERS_UNCHECKED },
  { role: "leader", serverId: 3, setting: NO_HOLD, mutant: { ...LEADER_UNCHECKED, also: [VOTERS_UNCHECKED] } },
  { role: "leader", serverId: 3, setting: "extensionsEnabled=false", mutant: LEADER_UNCHECKED },
].map(
  ({ role, serverId, setting, mutant }): Scenario => ({
    about: [],
    title: `a voter restarts with ${setting} during a hold, and becomes the ${role}`,
    async run() {
      const cluster = await SimulatedCluster.open({ config: (id) => (id === 1 ? [LONG_HOLD] : []) });
      const [s1, s2, s3] = cluster.firstThree;
      // S2 misses a transaction, so it cannot lead.
      cluster.kill(s2);
      const client = await cluster.rawSession(s1);
      crash(cluster, s3);
      await cluster.advance(SETTLE_MS);
      assert.ok(!client.isClosed, "the connection is held");
      const restarted = cluster.servers[serverId - 1] as ServerNode;
      restarted.configText += `\n${setting}`;
      cluster.start(restarted);
      await cluster.waitUntilServing();
      assert.equal(restarted.role, role);
      await cluster.advance(SETTLE_MS);
      assert.ok(client.isClosed, "the connection is closed");
      await cluster.assertConverges();
    },
    mutants: [mutant],
  }),
);

export const scenarios: readonly Scenario[] = [
  ...expiries,
  ...repeatedPartitions,
  ...endsDuringResumption,
  ...moves,
  moveFromLeader,
  uncommittedEnd,
  ...movesOnOneServer,
  incapableVoter,
  ...downgrades,
];
