/** What clients see of early commits. The simulator's scenarios script the failures. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, type RawClient, summarizePackets, sync } from "@vivarium/test-support";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const DELAY_MS = 20;
const TIMING = { tickTime: 2000 };
const SESSION = { timeOut: 30_000 };

async function start(options: EnsembleOptions = {}) {
  const ensemble = await Ensemble.start({ ...options, settings: { ...TIMING, ...options.settings } });
  const [first, second] = ensemble.followers as [Member, Member];
  return { ensemble, leader: ensemble.leader, first, second };
}

const replies = (client: RawClient): string[] => summarizePackets(client.take());

interface Case {
  readonly name: string;
  readonly options: EnsembleOptions;
  readonly serverId?: number;
  /** The member that has `earlyCommits=false`. Server 3 leads. */
  readonly offId?: number;
  readonly roundTrips: number;
}

const cases: readonly Case[] = [
  { name: "a follower of three voters", options: {}, roundTrips: 1 },
  { name: "the follower of two voters", options: { servers: 2 }, roundTrips: 1 },
  { name: "a follower of four voters", options: { servers: 4 }, roundTrips: 2 },
  { name: "an observer", options: { observers: 1 }, serverId: 4, roundTrips: 2 },
  { name: "an observer master", options: { settings: { observerMasterPort: 2191 } }, roundTrips: 2 },
  { name: "a follower with earlyCommits=false", options: {}, offId: 1, roundTrips: 2 },
  { name: "a follower whose leader has earlyCommits=false", options: {}, offId: 3, roundTrips: 2 },
  { name: "a follower whose fellow follower has earlyCommits=false", options: {}, offId: 2, roundTrips: 1 },
  ...[1, 2].map((serverId) => ({
    name: `a follower whose weight is ${serverId === 1 ? "enough" : "too low"} for a quorum with the leader`,
    options: { servers: 4, settings: { "group.1": "1:2:3:4", "weight.1": 3 } },
    serverId,
    roundTrips: serverId,
  })),
];

for (const { name, options, serverId = 1, offId, roundTrips } of cases) {
  test(`a write through ${name} takes ${roundTrips === 1 ? "one round trip" : "two round trips"}`, async () => {
    let latencyMs = 0;
    const settings = { ...TIMING, ...options.settings };
    const ensemble = new Ensemble({ ...options, settings, latencyMs: () => latencyMs });
    if (offId !== undefined) ensemble.member(offId).settings = { earlyCommits: false };
    for (const member of ensemble.members) await member.start();
    await ensemble.waitUntilServing();
    const member = ensemble.member(serverId);
    assert.notEqual(member, ensemble.leader);
    if (offId !== undefined) assert.equal(ensemble.leader.id, 3);
    const client = await ensemble.client(member, SESSION);
    client.take();
    latencyMs = DELAY_MS;
    client.send(create("/n"), 1);
    // The client's own round trip is as long.
    await ensemble.run(2 * DELAY_MS * (roundTrips + 1) - DELAY_MS / 2);
    assert.deepEqual(replies(client), []);
    await ensemble.run(DELAY_MS);
    assert.deepEqual(replies(client), ["#1 OK"]);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

for (const connectionHoldMs of [2000, 0]) {
  for (const target of ["leader", "second"] as const) {
    test(`a session that moves to ${target === "leader" ? "the leader" : "a follower"} sees its early commit, with connectionHoldMs=${connectionHoldMs}`, async () => {
      const started = await start({ settings: { connectionHoldMs } });
      const { ensemble, leader, first, second } = started;
      const client = await ensemble.client(first, SESSION);
      const writer = await ensemble.client(leader, SESSION);
      second.disk.syncDelayMs = 500;
      ensemble.network.cut(first.host, leader.host);
      writer.send(create("/n"));
      await ensemble.settle();
      assert.equal(await client.outcome(exists("/n")), "OK");
      assert.ok(leader.tree.lastProcessedZxid < first.tree.lastProcessedZxid);
      // A client may report no zxid, or an old one if it has seen the write only in a watch event.
      const moved = await ensemble.connect(started[target]);
      await moved.handshake({ ...SESSION, ...client.session });
      moved.send(exists("/n"), 1);
      await ensemble.run(1500);
      assert.deepEqual(replies(moved), ["#1 OK"]);
      await ensemble.end();
    });
  }
}

test("a sync on the leader waits for what a follower has committed early", async () => {
  const { ensemble, leader, first, second } = await start();
  const [writer, reader] = [await ensemble.client(leader, SESSION), await ensemble.client(leader, SESSION)];
  second.disk.syncDelayMs = 500;
  ensemble.network.cut(first.host, leader.host);
  writer.send(create("/n"));
  await ensemble.settle();
  assert.ok(leader.tree.lastProcessedZxid < first.tree.lastProcessedZxid);
  reader.take();
  reader.send(exists("/n"), 1);
  reader.send(sync("/"), 2);
  reader.send(exists("/n"), 3);
  await ensemble.run(1000);
  assert.deepEqual(replies(reader), ["#1 NONODE", "#2 OK", "#3 OK"]);
  await ensemble.end();
});

test("a read sees a commit that has arrived just before it, in the same event-loop turn", async () => {
  let latencyMs = 0;
  const { ensemble, leader, first } = await start({ servers: 4, latencyMs: () => latencyMs });
  const writer = await ensemble.client(leader, SESSION);
  const reader = await ensemble.client(first, SESSION);
  reader.take();
  latencyMs = DELAY_MS;
  writer.send(create("/n"));
  // The request, PROPOSAL and ACK have then arrived, and the leader has sent COMMIT.
  await ensemble.run(3 * DELAY_MS);
  assert.ok(leader.tree.lastProcessedZxid > first.tree.lastProcessedZxid);
  reader.send(exists("/n"), 1);
  await ensemble.run(3 * DELAY_MS);
  assert.deepEqual(replies(reader), ["#1 OK"]);
  await ensemble.end();
});
