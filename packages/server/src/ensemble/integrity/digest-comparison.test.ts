// After a digest mismatch: which members are quarantined, which keep serving, and which state survives a restart.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { OpCode } from "@vivarium/core/protocol";
import { create, exists } from "@vivarium/test-support";
import { recoverMember } from "../../startup/recover-member.ts";
import { DataDirectories, requestRepair } from "../../storage/index.ts";
import { assertServes, dataFiles, remove } from "../testing/damaged-files.ts";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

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

for (const [description, options, pick] of victims.filter(([about]) => !about.startsWith("the leader"))) {
  test(`under a leader that runs no comparisons, a later digest closes the alarm of ${description}`, async (t) => {
    const ensemble = await start(t, { ...options, hidesExtension: true });
    await sendOneWrongDigest(ensemble);
    await ensemble.run(3 * INTERVAL_MS);
    assert.equal(alarmOf(pick(ensemble)), "mismatch");
    await write(ensemble, "/b");
    await ensemble.run(3 * INTERVAL_MS);
    assert.equal(alarmOf(pick(ensemble)), "closed");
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

  // The wrong digest is in every log now, but only the leader has not had its tree confirmed since.
  for (const member of ensemble.members) await member.kill();
  for (const member of ensemble.members) await member.start();
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  for (const member of ensemble.members)
    assert.equal(member.peer.status().stats.digestMismatches, member === leader ? 1 : 0);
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

const unconfirmed = [false, "unconfirmed"];
const services = ({ up }: Ensemble) => up.map((member) => [member.peer.status().server !== null, alarmOf(member)]);
const VIVARIUM_FILES = /^(?!log\.|snapshot\.|.*Epoch$)/;

async function startAll(ensemble: Ensemble, ids = ensemble.members.map(({ id }) => id)): Promise<void> {
  for (const id of ids) await ensemble.member(id).start();
  await ensemble.run(5 * INTERVAL_MS);
}

async function stopAll({ up }: Ensemble): Promise<void> {
  for (const member of up) await member.stop();
}

/** Stops all members. The victim has only the files that Apache writes, and lacks /lost from the end of epoch 1. */
async function loseEndOfEpoch(
  ensemble: Ensemble,
  victim: Member,
  inNextEpoch: () => Promise<unknown> = () => write(ensemble, "/next-epoch"),
): Promise<void> {
  const before = dataFiles(victim);
  const ids = ensemble.up.map(({ id }) => id);
  await write(ensemble, "/lost");
  await stopAll(ensemble);
  await startAll(ensemble, ids);
  await inNextEpoch();
  await stopAll(ensemble);
  for (const path of dataFiles(victim).keys()) {
    if (/snapshot\.|log\.1/.test(path)) victim.disk.setContent(path, before.get(path) ?? null);
  }
  remove(victim, VIVARIUM_FILES);
}

/** Stops all members after an epoch that member 3 led with a wrong tree, and leaves only the files that Apache writes. */
async function afterWrongLeader(t: TestContext): Promise<Ensemble> {
  const ensemble = await start(t, { settings: { "digest.onMismatch": "log" } });
  const wrong = ensemble.member(3);
  for (const member of ensemble.members) await member.kill();
  await startAll(ensemble, [3, 2, 1]);
  assert.equal(ensemble.leader, wrong);
  diverge(wrong);
  await write(ensemble, "/b");
  await ensemble.clock.runUntil(wrong.peer.database.takeSnapshot());
  for (const member of ensemble.members) await member.kill();
  for (const member of ensemble.members) {
    remove(member, VIVARIUM_FILES);
    member.settings = { "digest.onMismatch": "compare" };
  }
  return ensemble;
}

for (const [first, second, third] of [
  [3, 2, 1],
  [1, 2, 3],
] as const) {
  test(`two healthy members that logged a wrong leader's digests serve, and it stops, if member ${third} starts last`, async (t) => {
    const ensemble = await afterWrongLeader(t);
    await startAll(ensemble, [first, second]);
    await startAll(ensemble, [third]);
    await (await ensemble.connect(ensemble.member(1))).handshake();
    await ensemble.run(5 * INTERVAL_MS);
    assert.deepEqual(services(ensemble), [healthy, healthy, quarantined]);
    await write(ensemble, "/c");

    // The confirmation outlasts a restart, although the log still has the wrong digests.
    await stopAll(ensemble);
    await startAll(ensemble, [1]);
    assert.deepEqual(services(ensemble), [healthy]);
  });
}

test("a member that an earlier version quarantined because of a gap serves once a quorum confirms its tree", async (t) => {
  const ensemble = await start(t);
  const member = ensemble.member(1);
  await member.stop();
  await member.write(ALARM_FILE, "state=quarantined\nzxid=0x100000001\ncause=gap\n");
  await startAll(ensemble, [1]);
  assert.deepEqual(services(ensemble), [healthy, healthy, healthy]);
});

for (const [role, id] of [
  ["follower", 1],
  ["leader", 3],
] as const) {
  test(`a ${role} that crossed a real gap serves no client, and lets the other members serve`, async (t) => {
    const ensemble = await start(t);
    const victim = ensemble.member(id);
    await loseEndOfEpoch(ensemble, victim);
    await startAll(ensemble, [id]);
    assert.deepEqual(services(ensemble), [unconfirmed], "it does not serve read-only clients");
    assert.match(victim.peer.status().outOfService ?? "", /may have crossed a gap in the log before zxid 0x200000001/);
    // An earlier version must not serve this data either.
    assert.equal(await victim.read(ALARM_FILE), "state=quarantined\nzxid=0x200000001\ncause=gap\n");

    await ensemble.member(2).start();
    await ensemble.waitUntilServing();
    assert.equal(victim.role, role);
    const client = await ensemble.client(ensemble.member(2));
    assert.equal(await client.outcome(exists("/lost")), "OK");
    assert.equal(await client.outcome(create("/lost")), role === "leader" ? "THROTTLEDOP" : "NODEEXISTS");

    await ensemble.clock.runUntil(victim.peer.database.takeSnapshot());
    await victim.kill();
    await startAll(ensemble, [id]);
    assert.deepEqual([victim.role, victim.peer.status().server, alarmOf(victim)], ["follower", null, "unconfirmed"]);
    await write(ensemble, "/through-the-healthy-leader");

    await startAll(ensemble, [4 - id]);
    const isServing = services(ensemble).map(([serves]) => serves);
    assert.deepEqual(isServing, [id !== 1, true, id !== 3]);
    await write(ensemble, "/after");
  });
}

test("a leader that may have crossed a gap gives no member a copy of its tree", async (t) => {
  const ensemble = await start(t, { servers: 5 });
  await loseEndOfEpoch(ensemble, ensemble.member(5));
  const empty = ensemble.member(1);
  empty.wipe();
  for (const id of [5, 4, 3]) await ensemble.member(id).start();
  await ensemble.waitUntilServing();
  assert.equal(ensemble.leader.id, 5);
  await startAll(ensemble, [1]);
  await assertServes(ensemble, empty, ["/lost"]);
  await startAll(ensemble, [2]);
  assert.deepEqual(services(ensemble), [healthy, healthy, healthy, healthy, quarantined]);
});

test("a single voter that may have crossed a gap serves only after the operator has accepted its data", async (t) => {
  const ensemble = await start(t, { servers: 1, settings: { standaloneEnabled: false } });
  const member = ensemble.member(1);
  await loseEndOfEpoch(ensemble, member);
  await startAll(ensemble);
  assert.deepEqual(services(ensemble), [unconfirmed]);
  const { config, outOfService } = member.peer.status();
  assert.match(outOfService ?? "", /digest\.onMismatch=log/);
  await member.stop();
  const environment = { clock: ensemble.clock, disk: member.disk };
  const recovery = recoverMember({ config, logger: member.logs.logger, environment });
  await assert.rejects(ensemble.clock.runUntil(recovery), /may have crossed a gap/);
  for (const onMismatch of ["log", "compare"]) {
    member.settings = { "digest.onMismatch": onMismatch };
    await startAll(ensemble);
    assert.deepEqual(services(ensemble), [healthy]);
    await member.stop();
  }
});

test("a member that may have crossed a gap lets the others elect a leader if they would need its snapshot", async (t) => {
  const ensemble = await start(t, { settings: { snapshotSizeFactor: -1 } });
  const ahead = ensemble.member(3);
  const client = await ensemble.client(ahead);
  await ensemble.settle();
  assert.equal(ensemble.leader, ahead);
  ensemble.isolate(ahead);
  // More than the committed log holds.
  for (let count = 0; count < 600; count++) client.send(create(`/n${count}`));
  await ensemble.settle();
  for (const member of ensemble.members) await member.kill();
  ensemble.heal();
  await ahead.write(ALARM_FILE, "state=quarantined\nzxid=0x100000001\ncause=gap\n");
  await startAll(ensemble, [3, 2, 1]);
  assert.ok(ahead.logged("warn").includes("closed the connection of a learner"));
  assert.deepEqual(services(ensemble), [healthy, healthy, healthy]);
});

test("a leader that may have crossed a gap sends no DIFF across it", async (t) => {
  const ensemble = await start(t, { settings: { snapshotSizeFactor: 1000 } });
  const behind = ensemble.member(1);
  await behind.stop();
  await loseEndOfEpoch(ensemble, ensemble.member(3), async () => {
    const client = await ensemble.client(ensemble.leader);
    // More than the committed log holds, so that the leader can read a DIFF from its log on disk.
    for (let count = 0; count < 600; count++) client.send(create(`/n${count}`));
    await client.call(create("/last"));
    await ensemble.settle();
  });
  await startAll(ensemble, [3, 1]);
  assert.deepEqual(ensemble.up.map(alarmOf), ["closed", "unconfirmed"]);
  await startAll(ensemble, [2]);
  await ensemble.run(5 * INTERVAL_MS);
  assert.deepEqual(services(ensemble), [healthy, healthy, quarantined]);
  await assertServes(ensemble, behind, ["/lost"]);
});

test("two members that may have crossed a gap confirm each other although a third is behind it", async (t) => {
  const ensemble = await start(t);
  await ensemble.member(1).stop();
  await write(ensemble, "/b");
  await stopAll(ensemble);
  await startAll(ensemble, [2, 3]);
  await write(ensemble, "/c");
  await stopAll(ensemble);
  for (const id of [2, 3])
    await ensemble.member(id).write(ALARM_FILE, "state=quarantined\nzxid=0x200000001\ncause=gap\n");
  await startAll(ensemble, [1, 2, 3]);
  assert.deepEqual(services(ensemble), [healthy, healthy, healthy]);
});

for (const [servers, expected] of [
  [3, unconfirmed],
  [1, [true, "mismatch"]],
] as const) {
  test(`a gap that one transaction follows leaves one of ${servers} voters in the state ${expected[1]}`, async (t) => {
    const ensemble = await start(t, { servers, settings: { standaloneEnabled: false } });
    await ensemble.run(5 * INTERVAL_MS);
    // The only transaction of the next epoch expires the session that created /lost.
    await loseEndOfEpoch(ensemble, ensemble.member(1), () => ensemble.settle());
    await startAll(ensemble, [1]);
    assert.deepEqual(services(ensemble), [expected]);
  });
}

test("a follower that may have crossed a gap serves observers only once its tree is confirmed", async (t) => {
  const ensemble = await start(t, { observers: 1, settings: { observerMasterPort: 2191 } });
  const [follower, observer] = [ensemble.member(1), ensemble.member(4)];
  await loseEndOfEpoch(ensemble, follower);
  observer.wipe();
  await startAll(ensemble, [1, 3, 4]);
  assert.deepEqual([follower.role, alarmOf(follower)], ["follower", "unconfirmed"]);
  assert.equal(observer.peer.status().server, null);

  const other = ensemble.member(2);
  await other.write(ALARM_FILE, "state=quarantined\nzxid=0x200000001\ncause=gap\n");
  await startAll(ensemble, [2]);
  await ensemble.until("the observer serves", () => observer.peer.status().server !== null);
  await assertServes(ensemble, observer, ["/lost"]);
});

test("a member that may have crossed a gap serves a copy of the leader's tree, which does not confirm that tree", async (t) => {
  const ensemble = await start(t, { settings: { snapshotSizeFactor: -1 } });
  const { leader } = ensemble;
  const followers = ensemble.followers;
  const client = await ensemble.client(leader);
  for (const follower of followers) await follower.stop();
  // The leader logs more than the committed log holds, so that the followers need snapshots.
  for (let count = 0; count < 600; count++) client.send(create(`/n${count}`));
  await ensemble.settle();
  await leader.kill();
  await leader.write(ALARM_FILE, "state=mismatch\nzxid=0x100000001\n");
  for (const follower of followers)
    await follower.write(ALARM_FILE, "state=quarantined\nzxid=0x100000001\ncause=gap\n");
  await startAll(ensemble, [leader.id, ...followers.map(({ id }) => id)]);
  assert.deepEqual(services(ensemble), Array(3).fill([true, "mismatch"]));
  assert.ok(leader.logged("error").some((message) => message.includes("every other voter has copied")));
});

for (const delayMs of [1500, 3500]) {
  test(`members that can only confirm each other do not abstain in turn if one starts ${delayMs} ms late`, async (t) => {
    const ensemble = await start(t, { servers: 5 });
    for (const id of [1, 2]) await ensemble.member(id).stop();
    await write(ensemble, "/b");
    await stopAll(ensemble);
    await startAll(ensemble, [3, 4, 5]);
    await write(ensemble, "/c");
    await stopAll(ensemble);
    for (const id of [1, 2, 3, 4, 5]) {
      const member = ensemble.member(id);
      if (id > 2) await member.write(ALARM_FILE, "state=quarantined\nzxid=0x200000001\ncause=gap\n");
      if (id > 3) await ensemble.run(delayMs);
      await member.start();
    }
    await ensemble.run(20 * INTERVAL_MS);
    assert.deepEqual(services(ensemble), Array(5).fill(healthy));
  });
}
