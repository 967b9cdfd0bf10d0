/**
 * Observers, hierarchical quorums, leaderServes, and the ensemble's state in four-letter words and /zookeeper/config.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, dataOf, exists, getData, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import { CLIENT_PORT, type Member } from "./testing/member.ts";

test("an observer serves reads and writes, survives leader changes, and never counts towards a quorum", async () => {
  const ensemble = await Ensemble.start({ observers: 1 });
  const observer = ensemble.member(4);
  assert.equal(observer.role, "observer");
  const client = await ensemble.client(observer);
  assert.equal(await client.outcome(create("/n", { data: "1" })), "OK");
  assert.equal(dataOf(await client.call(getData("/n"))), "1");
  const writer = await ensemble.client(ensemble.leader);
  await writer.call(setData("/n", "2"));
  await client.call(sync("/"));
  assert.equal(dataOf(await client.call(getData("/n"))), "2");

  await ensemble.leader.kill();
  await ensemble.until("the observer notices", () => client.isClosed);
  await ensemble.waitUntilServing();
  assert.equal(observer.role, "observer");
  assert.equal(await (await ensemble.client(observer)).outcome(setData("/n", "3")), "OK");

  // Two of four servers remain, but only one of the three voters.
  await (ensemble.followers[0] as Member).kill();
  await ensemble.until("no member serves", () => ensemble.up.every(({ role }) => role === null));
  await ensemble.run(10_000);
  assert.ok(ensemble.up.every(({ role }) => role === null));
  for (const member of ensemble.members) if (!member.isUp) await member.start();
  await ensemble.assertConverged();
  await ensemble.restart(observer);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("an observer catches up after missing writes or losing its disk", async () => {
  const ensemble = await Ensemble.start({ observers: 1, settings: { snapshotSizeFactor: -1 } });
  const observer = ensemble.member(4);
  const client = await ensemble.client(ensemble.leader);
  await observer.kill();
  for (let i = 0; i < 20; i++) await client.call(create(`/a${i}`));
  await observer.start();
  await ensemble.assertConverged();
  await observer.kill();
  observer.wipe();
  for (let i = 0; i < 600; i++) await client.call(create(`/b${i}`));
  await observer.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("with hierarchical quorums, two of three groups are a quorum, but a majority of servers in one group is not", async () => {
  const settings = { "group.1": "1:2:3", "group.2": "4", "group.3": "5" };
  const ensemble = await Ensemble.start({ servers: 5, settings });
  await ensemble.member(4).kill();
  await ensemble.waitUntilServing();
  const client = await ensemble.client(ensemble.leader);
  assert.equal(await client.outcome(create("/n")), "OK");
  await ensemble.member(5).kill();
  await ensemble.until("the three servers of group 1 stop serving", () =>
    ensemble.up.every(({ role }) => role === null),
  );
  await ensemble.run(5000);
  assert.ok(ensemble.up.every(({ role }) => role === null));
  await ensemble.member(4).start();
  await ensemble.waitUntilServing();
  await ensemble.member(5).start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("with leaderServes=no the leader refuses clients, and the followers accept them", async () => {
  const ensemble = await Ensemble.start({ settings: { "zookeeper.leaderServes": "no" } });
  const client = await ensemble.connect(ensemble.leader);
  await client.handshake();
  assert.ok(client.isClosed && client.connectResponse === undefined);
  for (const member of ensemble.followers) {
    assert.equal(await (await ensemble.client(member)).outcome(create(`/n${member.id}`)), "OK");
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a follower accepts a client that last saw the leader before the epoch's first transaction", async () => {
  // A resumption would otherwise be that transaction.
  const ensemble = await Ensemble.start({ settings: { connectionHoldMs: 0 } });
  const first = await ensemble.client(ensemble.leader, { timeOut: 4000 });
  const { session } = first;
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  const second = await ensemble.client(ensemble.leader, session);
  const { zxid } = await second.call(exists("/"));
  const third = await ensemble.client(ensemble.followers[0] as Member, { ...session, lastZxidSeen: zxid });
  assert.equal(third.connectResponse?.sessionId, session.sessionId);
  const epochsStart = Math.floor(zxid / 2 ** 32 + 1) * 2 ** 32;
  const fourth = await ensemble.client(ensemble.followers[0] as Member, { ...session, lastZxidSeen: epochsStart });
  assert.equal(
    fourth.connectResponse?.sessionId,
    session.sessionId,
    "a zxid with counter 0, as reported by an Apache leader, is accepted",
  );
  await ensemble.end();
});

test("/zookeeper/config holds the membership on every server, including one that received a snapshot from the leader", async () => {
  const ensemble = await Ensemble.start({ observers: 1, settings: { snapshotSizeFactor: -1 } });
  const victim = ensemble.followers[0] as Member;
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  await victim.kill();
  victim.wipe();
  await victim.start();
  await ensemble.assertConverged();
  for (const member of ensemble.members) {
    const client = await ensemble.client(member);
    assert.equal(
      dataOf(await client.call(getData("/zookeeper/config"))),
      [
        "server.1=10.0.0.1:2888:3888:participant",
        "server.2=10.0.0.2:2888:3888:participant",
        "server.3=10.0.0.3:2888:3888:participant",
        "server.4=10.0.0.4:2888:3888:observer",
        "version=0",
      ].join("\n"),
    );
  }
  await ensemble.end();
});

test("four-letter words report the state of the ensemble", async () => {
  const ensemble = await Ensemble.start({ observers: 1 });
  const { leader } = ensemble;
  assert.match(await ensemble.fourLetterWord(leader, "srvr"), /Zxid: 0x100000000\n/, "the zxid before the first write");
  const client = await ensemble.client(leader);
  await client.call(create("/n"));
  // One proposal creates the session, and one the node.
  const proposals = 2;
  await ensemble.assertConverged();
  const member = ensemble.followers[0] as Member;

  assert.match(
    await ensemble.fourLetterWord(leader, "srvr"),
    /Mode: leader\nNode count: \d+\nProposal sizes last\/min\/max: \d+\/\d+\/\d+\n$/,
  );
  assert.match(await ensemble.fourLetterWord(member, "srvr"), /Mode: follower\nNode count: \d+\n$/);
  assert.match(await ensemble.fourLetterWord(ensemble.member(4), "stat"), /Mode: observer\n/);

  const mntr = await ensemble.fourLetterWord(leader, "mntr");
  for (const metric of [
    "server_state\tleader",
    "peer_state\tleading - broadcast",
    "quorum_size\t3",
    "learners\t3",
    "synced_followers\t2",
    "synced_non_voting_followers\t0",
    "synced_observers\t1",
    "pending_syncs\t0",
    "global_sessions\t1",
    "looking_count\t1",
    "cnt_election_time\t1",
    "cnt_unavailable_time\t1",
    `proposal_count\t${proposals}`,
  ]) {
    assert.ok(mntr.includes(`zk_${metric}\n`), `${metric} in\n${mntr}`);
  }
  const followerMetrics = await ensemble.fourLetterWord(member, "mntr");
  assert.ok(
    followerMetrics.includes("zk_peer_state\tfollowing - broadcast\n") &&
      followerMetrics.includes("zk_quorum_size\t3\n"),
  );
  const received = ["proposal", "commit"].map((kind) => `zk_learner_${kind}_received_count\t${proposals}\n`);
  assert.ok(
    received.every((line) => followerMetrics.includes(line)),
    followerMetrics,
  );
  assert.ok(followerMetrics.includes("zk_global_sessions\t1\n") && !followerMetrics.includes("zk_learners"));

  const session = client.session.sessionId.toString(16);
  assert.match(
    await ensemble.fourLetterWord(member, "dump"),
    new RegExp(`^SessionTracker dump:\\nGlobal Sessions\\(1\\):\\n0x${session}\\t4000ms\\nephemeral nodes dump:`),
  );
  assert.match(await ensemble.fourLetterWord(leader, "dump"), /^SessionTracker dump:\nSession Sets \(1\)\/\(1\):\n/);

  const conf = await ensemble.fourLetterWord(ensemble.member(4), "conf");
  assert.match(
    conf,
    /serverId=4\ninitLimit=10\nsyncLimit=5\nelectionAlg=3\nelectionPort=3888\nquorumPort=2888\npeerType=1\nmembership: \nserver\.1=.*\n(.*\n){3}version=0$/,
  );
  await ensemble.end();
});

test("the leader refuses a learner whose membership has a later version", async () => {
  const ensemble = await Ensemble.start({ settings: { version: "10000000a" } });
  const client = await ensemble.client(ensemble.leader);
  assert.match(dataOf(await client.call(getData("/zookeeper/config"))), /version=10000000a$/);
  const ahead = ensemble.followers[0] as Member;
  await ahead.kill();
  ahead.settings = { version: "20000000b" };
  await ahead.start();
  await ensemble.run(3000);
  assert.equal(ahead.role, null);
  const refusalReasons = ensemble.leader.logs.records.map(({ fields }) => fields["reason"]);
  assert.ok(refusalReasons.includes(`server ${ahead.id} knows a later membership than this leader`));
  await ensemble.end();
});

test("a member waits until its host name resolves for the client and election ports, and then joins the ensemble", async () => {
  const ensemble = new Ensemble();
  const { clock, network } = ensemble;
  const originalHost = network.host.bind(network);
  network.host = (address) => {
    const { listen, connect } = originalHost(address);
    const listenIfResolvable: typeof listen = async (options, onConnection) => {
      const isResolvable = options.port === CLIENT_PORT ? clock.monotonicMs() >= 5000 : clock.monotonicMs() >= 10_000;
      if (!isResolvable) throw Object.assign(new Error("getaddrinfo ENOTFOUND zk-1"), { code: "ENOTFOUND" });
      return await listen(options, onConnection);
    };
    return { listen: listenIfResolvable, connect };
  };
  for (const member of ensemble.members) await member.start();
  assert.equal(clock.monotonicMs(), 10_000);
  await ensemble.waitUntilServing();
  const warnings = ensemble.member(1).logged("warn");
  assert.equal(warnings[0], "cannot listen on the client port yet; retrying");
  assert.ok(warnings.includes("cannot listen on the election port yet; retrying"));
  await ensemble.end();
});
