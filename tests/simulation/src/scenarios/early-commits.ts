/** Scenarios for the safety rules of early commits. See docs/internals/early-commits.md. The last voter is the first leader. */
import assert from "node:assert/strict";
import { QuorumPacketType, zxidCounter } from "@vivarium/core/protocol";
import { auth, create, exists, type RawClient, reconfig, summarizePackets, sync } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, OBSERVER_MASTER_PORT, OPERATOR } from "../ensemble/zoo-cfg.ts";
import {
  BEFORE_FOLLOWER_FSYNC,
  BEFORE_LEADER_FSYNC,
  WITHOUT_JOINING_RULE,
  WITHOUT_QUORUM,
} from "./early-commit-bugs.ts";
import { LONG_SYNC_LIMIT, resetLinks, SETTLE_MS } from "./leader-change.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const LOST_WRITE = /committed transactions survive: s\d serves/;
const LOG = /log\./;
const SLOW_FSYNC_MS = 10 * SETTLE_MS;

// Steps

/** Opens a cluster in which holding packets back causes no timeout. */
export function openCluster(servers = 3, settings: readonly string[] = []): Promise<SimulatedCluster> {
  return SimulatedCluster.open({ servers, config: () => [LONG_SYNC_LIMIT, ...settings] });
}

/** Whether the tree of a server has the node. Unlike a read, this needs no session, and therefore no commit. */
export function hasNode({ running }: ServerNode, path: string): boolean {
  return running.server.tree.nodes.findPath(path) !== -1;
}

/** Until `heal`, only this follower receives the next proposal, and the leader does not receive its ACK. */
export async function withholdAcks(cluster: SimulatedCluster, follower: ServerNode): Promise<void> {
  await cluster.advance(SETTLE_MS);
  const { leader, followers } = cluster;
  for (const other of followers.filter((server) => server !== follower))
    cluster.startHoldingBefore(leader, other, ({ type }) => type === QuorumPacketType.PROPOSAL);
  cluster.startHoldingBefore(
    follower,
    leader,
    ({ type, zxid }) => type === QuorumPacketType.ACK && zxidCounter(zxid) > 0,
  );
}

/** Creates a node through a follower, which must acknowledge it before the leader has committed it. */
export async function createEarly(cluster: SimulatedCluster, client: RawClient, path: string): Promise<void> {
  const xid = client.send(create(path));
  await cluster.until("the follower commits early", () => client.replyTo(xid) !== undefined, 2 * SLOW_FSYNC_MS);
  assert.equal(client.replyTo(xid)?.err, 0);
  assert.ok(!hasNode(cluster.leader, path), "the leader has not committed the write");
}

/** Cuts the power, and loses the packets that are in flight or held back. */
function powerOff(cluster: SimulatedCluster, ...servers: readonly ServerNode[]): void {
  for (const server of servers) resetLinks(cluster, server);
  cluster.powerOff(...servers);
  cluster.heal();
}

// Durability

const unflushedCopies = [
  { member: "the leader", slowId: 3, mutant: BEFORE_LEADER_FSYNC },
  { member: "the follower", slowId: 1, mutant: BEFORE_FOLLOWER_FSYNC },
].map(
  ({ member, slowId, mutant }): Scenario => ({
    about: [],
    title: `the only two servers with a proposal lose power during the fsync of ${member}, which returns first`,
    async run() {
      const cluster = await openCluster();
      const [s1, s2, s3] = cluster.firstThree;
      const slow = cluster.servers[slowId - 1] as ServerNode;
      const client = await cluster.rawSession(s1);
      await withholdAcks(cluster, s1);
      cluster.disks.setSyncLatency(slow, SLOW_FSYNC_MS, LOG);
      await createEarly(cluster, client, "/flushed");
      cluster.heal();
      await cluster.advance(2 * SLOW_FSYNC_MS);
      await withholdAcks(cluster, s1);
      client.send(create("/unflushed"));
      await cluster.advance(SETTLE_MS);
      powerOff(cluster, s1, s3);
      cluster.disks.clearFaults();
      cluster.start(slow);
      await cluster.waitUntilServing(slow, s2);
      assert.ok(hasNode(slow, "/flushed") && !hasNode(slow, "/unflushed"), "only the second write is lost");
      await cluster.assertConverges();
    },
    mutants: [{ ...mutant, fails: LOST_WRITE }],
  }),
);

const fiveVoters: Scenario = {
  about: [],
  title: "the only two of five voters with a proposal lose power",
  async run() {
    const cluster = await openCluster(5);
    const [s1] = cluster.firstThree;
    const { leader } = cluster;
    const client = await cluster.rawSession(s1);
    await withholdAcks(cluster, s1);
    client.send(create("/of-two"));
    await cluster.advance(SETTLE_MS);
    assert.ok(s1.highestZxid > leader.running.server.tree.lastProcessedZxid, "the follower has flushed the proposal");
    assert.equal(leader.highestZxid, s1.highestZxid, "the leader has flushed it too");
    powerOff(cluster, s1, leader);
    await cluster.waitUntilServing();
    assert.ok(!hasNode(cluster.leader, "/of-two"), "the other three do not have it");
    await cluster.assertConverges();
  },
  mutants: [{ ...WITHOUT_QUORUM, fails: LOST_WRITE }],
};

const heavyThirdVoter: Scenario = {
  about: [],
  title: "the only two voters with a proposal lose power, and the third outweighs them",
  async run() {
    const weights = ["group.1=1:2:3", "weight.1=1", "weight.2=3", "weight.3=1"];
    const cluster = await openCluster(3, weights);
    const [s1, s2, s3] = cluster.firstThree;
    assert.equal(cluster.leader, s3);
    const client = await cluster.rawSession(s1);
    await withholdAcks(cluster, s1);
    client.send(create("/of-two"));
    await cluster.advance(SETTLE_MS);
    assert.ok(s1.highestZxid > s2.highestZxid && s1.highestZxid === s3.highestZxid, "S1 and S3 have flushed it");
    powerOff(cluster, s1, s3);
    await cluster.until("S2 leads", () => s2.role === "leader" && s2.isServing);
    assert.ok(!hasNode(s2, "/of-two"), "S2 does not have it");
    await cluster.assertConverges();
  },
  mutants: [{ ...WITHOUT_QUORUM, fails: LOST_WRITE }],
};

const unstoredEpoch: Scenario = {
  about: [],
  title: "a follower with a slow write of currentEpoch commits early, and loses power together with its leader",
  async run() {
    const cluster = await openCluster();
    const [s1, s2, s3] = cluster.firstThree;
    // S1 misses the start of an epoch, so S2 wins an election against it until it has stored that epoch.
    cluster.kill(s1, s2, s3);
    cluster.start(s2, s3);
    await cluster.waitUntilServing(s2, s3);
    cluster.disks.setSyncLatency(s1, SLOW_FSYNC_MS, /currentEpoch/);
    cluster.start(s1);
    await cluster.waitUntilServing();
    const client = await cluster.rawSession(s1);
    await withholdAcks(cluster, s1);
    await createEarly(cluster, client, "/early");
    powerOff(cluster, s1, s3);
    cluster.disks.clearFaults();
    cluster.start(s1);
    await cluster.waitUntilServing(s1, s2);
    assert.ok(hasNode(s2, "/early"));
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a follower commits early while its currentEpoch is being written",
      file: "zab/learner.ts",
      from: 'this.#busy = "currentEpochStored";',
      to: "this.#ackNewLeader();",
      also: [
        { file: "zab/learner.ts", from: "return this.#ackNewLeader();", to: "return;" },
        { file: "ensemble/term/durable-before-sent.ts", from: "if (isRepair)", to: "if (true)" },
      ],
      fails: LOST_WRITE,
    },
  ],
};

// Rejoining

/** S1 acknowledges the write of /early, which S2 does not have. Then the ACK of S1 is lost with its connection. */
async function loseAckOfEarlyCommit(): Promise<SimulatedCluster> {
  const cluster = await openCluster();
  const [s1, , s3] = cluster.firstThree;
  const client = await cluster.rawSession(s1);
  await withholdAcks(cluster, s1);
  await createEarly(cluster, client, "/early");
  await cluster.until("the ACK is held", () =>
    cluster.sim.network.isPartitioned(s1.machine.address, s3.machine.address),
  );
  cluster.reset(s1, s3);
  cluster.sim.network.heal(s1.machine, s3.machine);
  return cluster;
}

const restartedFollowers = [true, false].map(
  (earlyCommits): Scenario => ({
    about: [],
    title: `a follower restarts${earlyCommits ? "" : " with earlyCommits=false"} after an early commit whose ACK is lost, and its leader loses power during the sync`,
    async run() {
      const cluster = await loseAckOfEarlyCommit();
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      s1.configText += `\nearlyCommits=${earlyCommits}\n`;
      cluster.start(s1);
      await cluster.holdBefore(s3, s1, ({ type }) => type === QuorumPacketType.UPTODATE);
      powerOff(cluster, s3);
      await cluster.waitUntilServing(s1, s2);
      assert.ok(hasNode(s2, "/early"));
      await cluster.assertConverges();
    },
    mutants: [{ ...WITHOUT_JOINING_RULE, fails: LOST_WRITE }],
  }),
);

const reconnectedFollower: Scenario = {
  about: [],
  title: "a follower reconnects after an early commit whose ACK is lost, and the third voter then fails",
  async run() {
    const cluster = await loseAckOfEarlyCommit();
    const [s1, s2, s3] = cluster.firstThree;
    // A refusal logs an error, which would end the scenario before it shows the refusal itself.
    s1.allowErrors();
    await cluster.waitUntilNotServing(s1);
    await cluster.until("S1 serves or is refused", () => s1.isServing || s1.isRefused);
    assert.ok(!s1.isRefused, "a healthy member is not refused");
    powerOff(cluster, s2);
    await cluster.waitUntilServing(s1, s3);
    assert.ok(hasNode(s3, "/early"));
    await cluster.assertConverges();
  },
  mutants: [{ ...WITHOUT_JOINING_RULE, fails: /a healthy member is not refused/ }],
};

const slowerThirdVoter: Scenario = {
  about: [],
  title: "a follower that reconnects ahead of the leader waits for a slower third voter, and the term goes on",
  async run() {
    const cluster = await loseAckOfEarlyCommit();
    const [s1, , s3] = cluster.firstThree;
    s1.allowErrors();
    const endedTerms = s3.countEvents("termEnded");
    await cluster.holdBefore(s1, s3, ({ type }) => type === QuorumPacketType.FOLLOWERINFO);
    cluster.sim.network.heal(s1.machine, s3.machine);
    await cluster.advance(SETTLE_MS / 5);
    assert.ok(!s1.isServing && !hasNode(s3, "/early"), "S1 waits for LEADERINFO");
    cluster.heal();
    await cluster.until("S1 serves or is refused", () => s1.isServing || s1.isRefused);
    assert.ok(!s1.isRefused, "a healthy member is not refused");
    assert.equal(s3.countEvents("termEnded"), endedTerms);
    assert.ok(hasNode(s1, "/early"));
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a leader calls a common point its last commit although it has committed more since",
      file: "zab/early-commits.ts",
      from: "point !== null && point.zxid < zxid",
      to: "false",
      fails: /a healthy member is not refused/,
    },
  ],
};

// Changes of the membership

const pendingReconfig: Scenario = {
  about: [],
  title: "a write follows a pending reconfig, after which the leader and its follower are still a quorum",
  async run() {
    const cluster = await SimulatedCluster.open({
      config: () => [
        LONG_SYNC_LIMIT,
        "reconfigEnabled=true",
        `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`,
      ],
    });
    const [s1, s2, s3] = cluster.firstThree;
    const client = await cluster.rawSession(s1);
    const operator = await cluster.rawSession(s3);
    await operator.call(auth("digest", OPERATOR.password));
    await withholdAcks(cluster, s1);
    await createEarly(cluster, client, "/before");
    const { address } = s2.machine;
    operator.send(reconfig({ joiningServers: `server.2=${address}:2888:3888:observer;${address}:${CLIENT_PORT}` }));
    operator.send(create("/behind"));
    await cluster.advance(SETTLE_MS);
    assert.equal(s1.highestZxid, s3.running.server.tree.lastProcessedZxid + 3, "the follower has all three proposals");
    assert.ok(!hasNode(s1, "/behind"), "nothing is committed early while a reconfig is pending");
    cluster.heal();
    await cluster.until("S2 is an observer", () => s2.role === "observer");
    assert.equal(s1.membership, s3.membership);
    await withholdAcks(cluster, s1);
    await createEarly(cluster, client, "/after");
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a leader sends DURABLE while a reconfig is pending",
      file: "zab/early-commits.ts",
      from: "membership.proposed !== null ||",
      to: "",
      fails: /nothing is committed early while a reconfig is pending/,
    },
  ],
};

// Order

const observerMaster: Scenario = {
  about: [],
  title: "the ACKs of an observer master and of a plain follower are delayed",
  async run() {
    const config = (id: number) => [
      LONG_SYNC_LIMIT,
      ...(id === 2 ? [] : [`observerMasterPort=${OBSERVER_MASTER_PORT}`]),
    ];
    const cluster = await SimulatedCluster.open({ observers: 1, config });
    const [s1, s2, s3] = cluster.firstThree;
    const observer = cluster.servers[3] as ServerNode;
    const client = await cluster.rawSession(s2);
    await cluster.advance(SETTLE_MS);
    for (const from of [s1, s2]) cluster.startHoldingBefore(from, s3, ({ type }) => type === QuorumPacketType.ACK);
    await createEarly(cluster, client, "/early");
    await cluster.advance(SETTLE_MS);
    assert.equal(s1.highestZxid, s2.highestZxid, "the observer master has flushed the proposal");
    assert.ok(
      !hasNode(observer, "/early") && !hasNode(s1, "/early"),
      "neither it nor its observer is ahead of the leader",
    );
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "an observer master commits early",
      file: "ensemble/learner/learner-term.ts",
      from: "&& peer.settings.observerMasterPort === undefined;",
      to: ";",
      fails: /neither it nor its observer is ahead of the leader/,
    },
  ],
};

const syncOnLeader: Scenario = {
  about: [],
  title: "a client of the leader reads after a sync, while the ACK of an early commit is delayed",
  async run() {
    const cluster = await openCluster();
    const [s1, s2, s3] = cluster.firstThree;
    const writer = await cluster.rawSession(s1);
    const reader = await cluster.rawSession(s3);
    await cluster.advance(SETTLE_MS);
    // S2 acknowledges late, but still responds to the PING with which the leader checks its quorum for the sync.
    cluster.disks.setSyncLatency(s2, SLOW_FSYNC_MS, LOG);
    cluster.startHoldingBefore(s1, s3, ({ type }) => type === QuorumPacketType.ACK);
    await createEarly(cluster, writer, "/early");
    reader.sendBatch(exists("/early"), sync("/"), exists("/early"));
    await cluster.until("three replies", () => reader.replies.length === 3);
    const expected = ["#1 NONODE", "#2 OK", "#3 OK"];
    assert.deepEqual(summarizePackets(reader.packets), expected, "a read after a sync sees every acknowledged write");
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a sync waits only for what the leader has committed",
      file: "zab/leader.ts",
      from: "{ zxid: this.#lastProposed, round,",
      to: "{ zxid: this.lastCommitted, round,",
      fails: /a read after a sync sees every acknowledged write/,
    },
  ],
};

const writeBehindSync: Scenario = {
  about: [],
  title: "a client of a follower pipelines a sync and a write, while the ACK of an early commit is delayed",
  async run() {
    const cluster = await openCluster();
    const [s1, , s3] = cluster.firstThree;
    const writer = await cluster.rawSession(s1);
    const client = await cluster.rawSession(s1);
    await withholdAcks(cluster, s1);
    // The requests must leave before the first ACK, because everything behind that is held back too.
    cluster.disks.setSyncLatency(s1, 2 * SETTLE_MS, LOG);
    writer.send(create("/early"));
    await cluster.advance(SETTLE_MS);
    client.sendBatch(sync("/"), exists("/behind"), create("/behind"), exists("/behind"));
    await cluster.advance(SLOW_FSYNC_MS);
    assert.ok(hasNode(s1, "/early") && !hasNode(s3, "/early"), "the first write is committed early");
    cluster.heal();
    await cluster.until("four replies", () => client.replies.length === 4 || client.isClosed);
    const expected = ["#1 OK", "#2 NONODE", "#3 OK", "#4 OK"];
    assert.deepEqual(summarizePackets(client.packets), expected, "the requests take effect in order");
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a member forwards a write before the earlier sync of its connection is answered",
      file: "requests/request-dispatcher.ts",
      from: "isExecutedWrite && connection.receiveBuffer.syncs === 0",
      to: "isExecutedWrite",
      fails: /the requests take effect in order/,
    },
  ],
};

export const scenarios: readonly Scenario[] = [
  ...unflushedCopies,
  fiveVoters,
  heavyThirdVoter,
  unstoredEpoch,
  ...restartedFollowers,
  reconnectedFollower,
  slowerThirdVoter,
  pendingReconfig,
  observerMaster,
  syncOnLeader,
  writeBehindSync,
];
