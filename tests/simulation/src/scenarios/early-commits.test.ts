import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { create, exists } from "@vivarium/test-support";
import { testScenarios } from "../testing/test-scenarios.ts";
import { createEarly, hasNode, openCluster, withholdAcks } from "./early-commits.ts";
import { SETTLE_MS } from "./leader-change.ts";

await testScenarios(import.meta.url);

// The following executions have no mutant, because no single rule of early commits protects them.

test("a client that moves to the leader after an early commit is refused until the leader has its write", async () => {
  const cluster = await openCluster();
  const [s1, , s3] = cluster.firstThree;
  const client = await cluster.rawSession(s1);
  await withholdAcks(cluster, s1);
  await createEarly(cluster, client, "/early");
  const request = { ...client.session, lastZxidSeen: client.replies[0]?.zxid ?? 0 };
  const refused = cluster.rawClient(s3);
  refused.sendConnectRequest(request);
  await cluster.until("the leader refuses the client", () => refused.isClosed);
  assert.equal(refused.connectResponse, undefined, "the client is not told that its session has expired");
  cluster.heal();
  await cluster.advance(SETTLE_MS);
  const moved = cluster.rawClient(s3);
  moved.sendConnectRequest(request);
  await cluster.until("a ConnectResponse", () => moved.connectResponse !== undefined);
  assert.equal(await moved.outcome(exists("/early")), "OK");
  await cluster.assertConverges();
});

for (const { member, serverId, settings } of [
  { member: "the leader", serverId: 3, settings: [] },
  { member: "the other follower", serverId: 2, settings: [] },
  { member: "a leader that logs no resumptions", serverId: 3, settings: ["connectionHoldMs=0"] },
]) {
  test(`a session whose creation is committed early can be resumed on ${member}`, async () => {
    const cluster = await openCluster(3, settings);
    const [s1, s2, s3] = cluster.firstThree;
    await withholdAcks(cluster, s1);
    const { session } = await cluster.rawSession(s1);
    assert.ok(s1.running.server.tree.lastProcessedZxid > s3.running.server.tree.lastProcessedZxid, "it is early");
    const resuming = cluster.rawClient(serverId === s3.id ? s3 : s2);
    resuming.sendConnectRequest(session);
    await cluster.advance(SETTLE_MS);
    cluster.heal();
    await cluster.until("a ConnectResponse", () => resuming.connectResponse !== undefined || resuming.isClosed);
    assert.equal(resuming.connectResponse?.sessionId, session.sessionId);
    assert.equal(await resuming.outcome(exists("/")), "OK");
    await cluster.assertConverges();
  });
}

for (const { when, missesProposal } of [
  { when: "the leader has committed its early commits", missesProposal: false },
  { when: "it has missed an uncommitted proposal that the leader has announced as durable", missesProposal: true },
]) {
  test(`a follower does not end the term by reconnecting when ${when}`, async () => {
    const cluster = await openCluster();
    const [s1, s2, s3] = cluster.firstThree;
    const client = await cluster.rawSession(s1);
    const leaderClient = await cluster.rawSession(s3);
    await withholdAcks(cluster, s1);
    await createEarly(cluster, client, "/early");
    cluster.heal();
    await cluster.advance(SETTLE_MS);
    if (missesProposal) {
      for (const to of [s1, s2]) cluster.startHoldingBefore(s3, to, ({ type }) => type === QuorumPacketType.PROPOSAL);
      leaderClient.send(create("/missed"));
      await cluster.advance(SETTLE_MS);
      assert.ok(s3.highestZxid > s1.highestZxid && !hasNode(s3, "/missed"), "only the leader has flushed it");
    }
    const endedTerms = s3.countEvents("termEnded");
    cluster.reset(s1, s3);
    cluster.sim.network.heal(s3.machine, s1.machine);
    await cluster.waitUntilNotServing(s1);
    await cluster.waitUntilServing();
    assert.equal(s3.countEvents("termEnded"), endedTerms);
    await cluster.assertConverges();
  });
}
