// After a digest mismatch: which members are quarantined, which keep serving, and which state survives a restart.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { OpCode } from "@vivarium/core/protocol";
import { create } from "@vivarium/test-support";
import { DataDirectories, requestRepair } from "../storage/index.ts";
import { recoverMember } from "./recover-member.ts";
import { dataFiles, remove } from "./testing/damaged-files.ts";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const ALARM_FILE = "/data/version-2/digestAlarm";
const INTERVAL_MS = 1000;

async function start(t: TestContext, options: EnsembleOptions = {}): Promise<Ensemble> {
  const settings = { "digest.compareIntervalMs": INTERVAL_MS, "readonlymode.enabled": true, ...options.settings };
  const ensemble = await Ensemble.start({ ...options, settings });
  t.after(() => ensemble.end());
  await write(ensemble, "/a");
  return ensemble;
}

async function write(ensemble: Ensemble, path: string): Promise<void> {
  const client = await ensemble.client(ensemble.leader);
  assert.equal(await client.outcome(create(path)), "OK");
  await ensemble.settle();
}

/** Changes a node without logging the change, as a bug in applying a transaction would. */
function diverge({ tree }: Member, data = "wrong"): void {
  tree.apply({
    header: { clientId: 0n, cxid: 0, zxid: tree.lastProcessedZxid, time: 1, type: OpCode.setData },
    body: { type: OpCode.setData, path: "/a", data: Buffer.from(data), version: 9 },
    digest: null,
  });
}

/** Makes the leader put a wrong digest on one transaction, while its tree stays correct. */
async function sendOneWrongDigest(ensemble: Ensemble): Promise<void> {
  const client = await ensemble.client(ensemble.leader);
  const { treeDigest } = ensemble.leader.tree.nodes;
  treeDigest.add(1);
  ensemble.leader.onApplied = () => {
    ensemble.leader.onApplied = () => {};
    treeDigest.subtract(1);
  };
  assert.equal(await client.outcome(create("/wrong-digest")), "OK");
}

const alarmOf = ({ peer }: Member) => peer.status().digestAlarm;
const states = ({ up }: Ensemble) => up.map((member) => [member.role !== null, alarmOf(member)]);
const healthy = [true, "closed"];
const quarantined = [false, "quarantined"];

const victims: readonly [about: string, options: EnsembleOptions, pick: (ensemble: Ensemble) => Member][] = [
  ["a follower", {}, ({ followers }) => followers[0] as Member],
  ["the leader", {}, ({ leader }) => leader],
  ["the leader of five", { servers: 5 }, ({ leader }) => leader],
  ["an observer", { observers: 1 }, (ensemble) => ensemble.member(4)],
  ["an observer behind a follower", { observers: 1, settings: { observerMasterPort: 2191 } }, (e) => e.member(4)],
];

for (const [description, options, pick] of victims) {
  test(`${description} with a diverged tree is quarantined, and stays quarantined after a snapshot and a restart`, async (t) => {
    const ensemble = await start(t, options);
    const victim = pick(ensemble);
    diverge(victim);
    await ensemble.clock.runUntil(victim.peer.database.takeSnapshot());
    // Creating a session changes no node, but it carries the leader's digest.
    await (await ensemble.connect(ensemble.leader)).handshake();
    const expected = ensemble.up.map((member) => (member === victim ? quarantined : healthy));
    await ensemble.run(5 * INTERVAL_MS);
    assert.deepEqual(states(ensemble), expected);
    await write(ensemble, "/b");

    await victim.powerFailure();
    await victim.start();
    await ensemble.run(5 * INTERVAL_MS);
    assert.deepEqual(states(ensemble), expected);
    assert.equal(victim.peer.status().server, null, "the quarantined member does not serve read-only clients either");
    assert.match(
      await ensemble.fourLetterWord(victim, "srvr"),
      /not currently serving requests\nReason: it is quarantined/,
    );
    await assert.rejects(ensemble.clock.runUntil(victim.peer.database.storage.purge()), /a digest alarm is open/);
    await victim.stop();
  });
}

test("one wrong digest from the leader stops no member, and the alarms close", async (t) => {
  const ensemble = await start(t);
  const { leader } = ensemble;
  await sendOneWrongDigest(ensemble);
  await ensemble.run(3 * INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  assert.equal(ensemble.leader, leader);
  for (const follower of ensemble.followers) {
    const { digestMismatches, digestComparisons, lookingCount } = follower.peer.status().stats;
    assert.deepEqual([digestMismatches, digestComparisons, lookingCount], [1, 1, 1]);
    assert.equal(await follower.read(ALARM_FILE), null);
  }

  // The wrong digest is in every log now, so every member detects it again during log replay.
  for (const member of ensemble.members) await member.kill();
  for (const member of ensemble.members) await member.start();
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  assert.ok(ensemble.up.every(({ peer }) => peer.status().stats.digestMismatches === 1));
});

test("if neither digest has a quorum, both members keep serving with open alarms until the third member returns", async (t) => {
  const ensemble = await start(t);
  const [absent, victim] = ensemble.followers as [Member, Member];
  await absent.kill();
  diverge(victim);
  await write(ensemble, "/b");
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual([victim.role, alarmOf(victim), alarmOf(ensemble.leader)], ["follower", "mismatch", "disputed"]);
  assert.match(await ensemble.fourLetterWord(victim, "mntr"), /^zk_digest_alarm\t1$/m);
  assert.ok(victim.peer.status().stats.digestComparisons <= 6, "comparisons are rate-limited");
  await write(ensemble, "/c");

  await absent.start();
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual(
    states(ensemble),
    ensemble.up.map((member) => (member === victim ? quarantined : healthy)),
  );
});

test("no member is quarantined if all three trees differ", async (t) => {
  const ensemble = await start(t);
  for (const follower of ensemble.followers) diverge(follower, `wrong on ${follower.id}`);
  await write(ensemble, "/b");
  await ensemble.run(5 * INTERVAL_MS);
  assert.ok(ensemble.up.every((member) => member.role !== null && alarmOf(member) !== "closed"));
});

test("a member with a wrong running digest but correct nodes is not quarantined, because the comparison recomputes the digest", async (t) => {
  const ensemble = await start(t);
  const [follower] = ensemble.followers as [Member];
  follower.tree.nodes.treeDigest.add(1);
  await write(ensemble, "/b");
  await ensemble.run(3 * INTERVAL_MS);
  assert.deepEqual([follower.role, alarmOf(follower)], ["follower", "mismatch"]);
  await ensemble.restart(follower);
  await ensemble.run(3 * INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
});

test("members compare at one zxid while writes are in flight", async (t) => {
  const latencyMs = (from: string, to: string) => (from.endsWith(".1") || to.endsWith(".1") ? 7 : 1);
  const ensemble = await start(t, { latencyMs, settings: { "digest.compareIntervalMs": 0 } });
  const client = await ensemble.client(ensemble.leader);
  for (let count = 0; count < 30; count++) {
    client.send(create(`/w${count}a`));
    ensemble.leader.peer.database.digestAlarm.open("disputed", 0);
    for (let step = 0; step < 10; step++) {
      client.send(create(`/w${count}-${step}`));
      await ensemble.run(3);
    }
  }
  await ensemble.run(INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  assert.ok(ensemble.up.every(({ peer }) => peer.status().stats.digestComparisons > 5));
  await ensemble.assertConverged();
});

test("a member with digests disabled does not count in a comparison", async (t) => {
  const ensemble = await start(t);
  const [silent, victim] = ensemble.followers as [Member, Member];
  silent.settings = { "digest.enabled": false };
  await ensemble.restart(silent);
  await ensemble.waitUntilServing();
  diverge(victim);
  await write(ensemble, "/b");
  await ensemble.run(5 * INTERVAL_MS);
  assert.ok(ensemble.up.every(({ role }) => role !== null));
  assert.deepEqual([silent, victim].map(alarmOf), ["closed", "mismatch"]);
});

for (const [copier, settings] of [
  ["a follower", { "db.autocreate": false }],
  ["a joining member", { joinExistingCluster: true }],
] as const) {
  test(`a leader's diverged tree and its copy on ${copier} do not outvote the only correct member`, async (t) => {
    const ensemble = await start(t);
    const { leader } = ensemble;
    const [good, copy] = ensemble.followers as [Member, Member];
    await copy.kill();
    copy.wipe();
    copy.settings = settings;
    diverge(leader);
    leader.peer.database.digestAlarm.open("mismatch", leader.tree.lastProcessedZxid);
    await write(ensemble, "/b");
    await copy.start();
    await ensemble.run(5 * INTERVAL_MS);
    assert.equal(copy.tree.digest(), leader.tree.digest());
    assert.deepEqual([good.role, alarmOf(good), alarmOf(leader)], ["follower", "mismatch", "mismatch"]);
  });
}

test("digest.onMismatch=log only logs, and releases a quarantined member", async (t) => {
  const ensemble = await start(t);
  const [victim] = ensemble.followers as [Member];
  diverge(victim);
  await ensemble.clock.runUntil(victim.peer.database.takeSnapshot());
  await write(ensemble, "/b");
  await ensemble.until("the member is quarantined", () => alarmOf(victim) === "quarantined");
  await victim.stop();
  victim.settings = { "digest.onMismatch": "log" };
  await victim.start();
  await ensemble.waitUntilServing();
  await write(ensemble, "/c");
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  assert.ok(victim.peer.status().stats.digestMismatches > 0);
  assert.equal(await victim.read(ALARM_FILE), null);
});

test("recover refuses a quarantined member, and the operator's repair ends the quarantine", async (t) => {
  const ensemble = await start(t);
  const [victim] = ensemble.followers as [Member];
  diverge(victim);
  await write(ensemble, "/b");
  await ensemble.until("the member is quarantined", () => alarmOf(victim) === "quarantined");
  const { config } = victim.peer.status();
  await victim.stop();
  const environment = { clock: ensemble.clock, disk: victim.disk };
  const recovery = recoverMember({ config, logger: victim.logs.logger, environment });
  await assert.rejects(ensemble.clock.runUntil(recovery), /it is quarantined/);
  const request = { cause: "operator", reason: "a test", epochsLost: false, wallMs: 0 } as const;
  await ensemble.clock.runUntil(requestRepair(victim.disk, new DataDirectories({ dataDir: "/data" }), request));
  await victim.start();
  await ensemble.assertConverged({ allowErrorsFrom: victim });
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
});

test("a member quarantines itself, without contacting a peer, if digests reveal a gap in the log during replay", async (t) => {
  const ensemble = await start(t);
  const victim = ensemble.member(1);
  const firstLog = "/data/version-2/log.100000001";
  const truncatedLog = dataFiles(victim).get(firstLog) as Uint8Array;
  await write(ensemble, "/lost");
  for (const member of ensemble.members) await member.stop();
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  await write(ensemble, "/next-epoch");
  for (const member of ensemble.members) await member.stop();

  // Leave only the files that Apache would have written, and drop the end of the first epoch from the log.
  remove(victim, /^(?!log\.|snapshot\.|.*Epoch$)/);
  remove(victim, /^snapshot\.[^0]/);
  victim.disk.setContent(firstLog, truncatedLog);
  await victim.start();
  await ensemble.run(5 * INTERVAL_MS);
  assert.equal(victim.peer.status().server, null);
  assert.match(victim.peer.status().outOfService ?? "", /its replay crossed a gap in the log at zxid 0x200000001/);
});
