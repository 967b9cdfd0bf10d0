// A sync that takes longer than initLimit completes if it makes progress, and times out if it does not.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type RawClient, setData } from "@vivarium/test-support";
import type { LearnerCounts } from "../../zab/index.ts";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import { hostOf, type Member } from "../testing/member.ts";

/** initLimit plus syncLimit in a test ensemble. */
const TIMEOUT_MS = 3000;
/** More transactions than the committed log holds. They make a tree of 3 MB. */
const NODES = 600;
const VALUE = "x".repeat(5000);
/** The test network carries one slice of 64 KiB per latency period, so the snapshot takes 7 s. */
const SLOW_LINK_MS = 150;
const ELECTION_MESSAGE = "looking for a leader again";

/** Starts an ensemble, and fills its tree while the member `learnerId` is down. */
async function start(learnerId: number, options: EnsembleOptions = {}) {
  const link = { latencyMs: 0 };
  const ensemble = await Ensemble.start({
    ...options,
    settings: { snapshotSizeFactor: -1, ...options.settings },
    latencyMs: (_, to) => (to === hostOf(learnerId) ? link.latencyMs : 0),
  });
  const { leader } = ensemble;
  const learner = ensemble.member(learnerId);
  const client = await ensemble.client(leader);
  await learner.kill();
  client.sendBatch(...Array.from({ length: NODES }, (_, i) => create(`/n${i}`, { data: VALUE })));
  await ensemble.until("the nodes are created", () => client.replies.length === NODES);
  // The committed log drops its oldest entries only when another one is added.
  await client.call(setData("/n0", ""));
  client.take();
  return { ensemble, leader, learner, link, client };
}

/** Writes `value` at this interval, one request at a time, until the condition holds. Returns the longest time without a reply. */
async function writeUntil(
  ensemble: Ensemble,
  client: RawClient,
  isDone: () => boolean,
  { intervalMs, value }: { intervalMs: number; value: string },
): Promise<number> {
  let sent = client.replies.length;
  let sentMs = ensemble.clock.monotonicMs();
  let longestMs = 0;
  await ensemble.until("the learner serves", () => {
    longestMs = Math.max(longestMs, ensemble.clock.monotonicMs() - sentMs);
    if (client.replies.length === sent && ensemble.clock.monotonicMs() - sentMs >= intervalMs) {
      client.send(setData(`/n${sent++ % 2}`, value));
      sentMs = ensemble.clock.monotonicMs();
    }
    return isDone();
  });
  return longestMs;
}

function delaySnapshotWrites({ disk }: Member, delayMs: number): void {
  disk.fault = (operation, path) => {
    if (operation === "open") disk.writeDelayMs = path.includes("snapshot.") ? delayMs : 0;
    return null;
  };
}

function reasons(member: Member, message: string): string[] {
  return member.logs.records.filter((record) => record.message === message).map(({ fields }) => `${fields["reason"]}`);
}

function assertNoElection(ensemble: Ensemble): void {
  assert.deepEqual(
    ensemble.members.flatMap((member) => reasons(member, ELECTION_MESSAGE)),
    [],
  );
}

for (const { name, learnerId, options, latencyMs = 2 } of [
  { name: "a follower's SNAP sync over a slow link to a slow disk", learnerId: 1, latencyMs: SLOW_LINK_MS },
  {
    name: "an observer's SNAP sync from a follower to a slow disk",
    learnerId: 4,
    options: { observers: 1, settings: { observerMasterPort: 2191, "observerMaster.sizeLimit": 0 } },
  },
]) {
  test(`${name} outlasts initLimit while clients write`, async () => {
    const { ensemble, learner, link, client } = await start(learnerId, options);
    const startMs = ensemble.clock.monotonicMs();
    link.latencyMs = latencyMs;
    await learner.start();
    delaySnapshotWrites(learner, 700);
    await writeUntil(ensemble, client, () => learner.role !== null, { intervalMs: 200, value: "" });
    assert.ok(ensemble.clock.monotonicMs() - startMs > TIMEOUT_MS);
    await ensemble.assertConverged();
    assertNoElection(ensemble);
  });
}

test("a new leader waits for the long sync of a follower that its quorum needs, and both report progress", async () => {
  const { ensemble, leader, learner, link } = await start(1);
  await ensemble.member(2).kill();
  await leader.kill();
  link.latencyMs = SLOW_LINK_MS;
  for (const member of [leader, learner]) await member.start();
  await ensemble.until("the learner logs its progress", () =>
    learner.logged("info").includes("syncing with the leader"),
  );
  assert.match(learner.peer.status().outOfService ?? "", /^it is syncing with server 3 \(receiving: \d{7} bytes/);
  await ensemble.assertConverged();
  assert.ok(leader.logged("info").includes("syncing a learner"));
  assert.equal(learner.peer.status().outOfService, undefined);
  assertNoElection(ensemble);
});

for (const { name, settings = {}, latencyMs = 2, writeDelayMs = 0 } of [
  { name: "is slower than the minimum rate", settings: { syncMinBytesPerSecond: 4_000_000 }, latencyMs: SLOW_LINK_MS },
  { name: "waits for a hung disk", writeDelayMs: 60_000 },
]) {
  test(`the leader abandons a sync that ${name}`, async () => {
    const { ensemble, leader, learner, link } = await start(1, { settings });
    link.latencyMs = latencyMs;
    learner.settings = { syncMinBytesPerSecond: 0 };
    await learner.start();
    delaySnapshotWrites(learner, writeDelayMs);
    const closed = () => reasons(leader, "closed the connection of a learner");
    await ensemble.until("the leader disconnects the learner", () => closed().length > 0, 3 * TIMEOUT_MS);
    assert.match(closed()[0] ?? "", /^the sync of server 1 has stalled or is slower than syncMinBytesPerSecond/);
    await ensemble.end();
  });
}

test("writes that would fill an observer's queue early in its sync slow down, but do not stop", async () => {
  // The queue holds 500 kB, and writes at full speed add 400 kB per second.
  const settings = { replicationMemoryLimit: 2_000_000 };
  const { ensemble, leader, learner, link, client } = await start(4, { observers: 1, settings });
  link.latencyMs = SLOW_LINK_MS;
  await learner.start();
  const longestMs = await writeUntil(ensemble, client, () => learner.role !== null, {
    intervalMs: 20,
    value: "y".repeat(8000),
  });
  assert.ok(longestMs < 2000, `no write completed for ${longestMs} ms of virtual time`);
  assert.equal(leader.peer.status().stats.snapshotsSent, 1);
  link.latencyMs = 0;
  await ensemble.assertConverged();
  assertNoElection(ensemble);
});

test("a learner gets a DIFF although clients overrun the committed log while the leader reads its disk", async () => {
  const { ensemble, leader, learner, link, client } = await start(1, { settings: { snapshotSizeFactor: 100 } });
  link.latencyMs = 2;
  leader.disk.readDelayMs = 100;
  const syncsInProgress = () =>
    (leader.peer.status().ensemble?.leader as LearnerCounts | undefined)?.diffSyncsInProgress;
  await learner.start();
  await ensemble.until("the leader reads its log", () => syncsInProgress() === 1);
  client.sendBatch(...Array.from({ length: NODES }, () => setData("/n0", "")));
  await ensemble.until("the writes are committed", () => client.replies.length === NODES);
  assert.equal(learner.role, null);
  await ensemble.waitUntilServing();
  assert.equal(leader.peer.status().stats.snapshotsSent, 0);
  await ensemble.assertConverged();
});
