// After a digest mismatch: which members open an alarm, what closes it, and which members refuse their data.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { OpCode } from "@vivarium/core/protocol";
import { create } from "@vivarium/test-support";
import { recoverMember } from "../../startup/recover-member.ts";
import { DataDirectories, requestRepair } from "../../storage/index.ts";
import { assertServes, dataFiles, remove } from "../testing/damaged-files.ts";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const ALARM_FILE = "/data/version-2/digestAlarm";
const SETTLE_MS = 5000;

async function start(t: TestContext, options: EnsembleOptions = {}): Promise<Ensemble> {
  const settings = { "readonlymode.enabled": true, ...options.settings };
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
const states = ({ up }: Ensemble) => up.map((member) => [member.peer.status().server !== null, alarmOf(member)]);
const healthy = [true, "closed"];
const mismatch = [true, "mismatch"];
const gap = [true, "gap"];
const preservedFiles = ({ disk }: Member) => [...disk.contents()].filter(([path]) => path.includes("/preserved/"));

const VIVARIUM_FILES = /^(?!log\.|snapshot\.|.*Epoch$)/;

async function startAll(ensemble: Ensemble, ids = ensemble.members.map(({ id }) => id)): Promise<void> {
  for (const id of ids) await ensemble.member(id).start();
  await ensemble.run(SETTLE_MS);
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
    member.settings = { "digest.onMismatch": "alarm" };
  }
  return ensemble;
}

async function changeLeader(ensemble: Ensemble): Promise<void> {
  const { leader } = ensemble;
  await leader.stop();
  await ensemble.run(SETTLE_MS);
  await startAll(ensemble, [leader.id]);
  assert.notEqual(ensemble.leader, leader);
}

/** Starts a stopped member once with `digest.onMismatch=log`, and then with the default. */
async function acceptData(ensemble: Ensemble, member: Member): Promise<void> {
  member.settings = { "digest.onMismatch": "log" };
  await startAll(ensemble, [member.id]);
  await member.stop();
  member.settings = {};
  await startAll(ensemble, [member.id]);
}

async function repair(ensemble: Ensemble, member: Member): Promise<void> {
  const request = { cause: "operator", reason: "a test", epochsLost: false, wallMs: 0 } as const;
  await ensemble.clock.runUntil(requestRepair(member.disk, new DataDirectories({ dataDir: "/data" }), request));
  await startAll(ensemble, [member.id]);
}

/** Writes more than the committed log holds. */
async function writeMany(ensemble: Ensemble): Promise<void> {
  const client = await ensemble.client(ensemble.leader);
  for (let count = 0; count < 600; count++) client.send(create(`/n${count}`));
  await client.call(create("/last"));
  await ensemble.settle();
}

const learners: readonly [about: string, options: EnsembleOptions, id: number][] = [
  ["a follower", {}, 1],
  ["a follower of a leader without extensions", { hidesExtension: true }, 1],
  ["an observer", { observers: 1 }, 4],
  ["an observer behind a follower", { observers: 1, settings: { observerMasterPort: 2191 } }, 4],
];

for (const [description, options, id] of learners) {
  test(`${description} with a diverged tree serves with an alarm, which its own snapshot does not close`, async (t) => {
    const ensemble = await start(t, options);
    const victim = ensemble.member(id);
    diverge(victim);
    await write(ensemble, "/b");
    await ensemble.run(SETTLE_MS);
    const expected = ensemble.up.map((member) => (member === victim ? mismatch : healthy));
    assert.deepEqual(states(ensemble), expected);
    assert.match(await ensemble.fourLetterWord(victim, "mntr"), /^zk_digest_alarm\t1$/m);
    const alarm = await victim.read(ALARM_FILE);

    await ensemble.clock.runUntil(victim.peer.database.takeSnapshot());
    await victim.powerFailure();
    await startAll(ensemble, [id]);
    assert.deepEqual(states(ensemble), expected);
    assert.equal(await victim.read(ALARM_FILE), alarm);
    assert.notEqual(victim.tree.digest(), ensemble.leader.tree.digest(), "a mismatch starts no repair");

    await victim.stop();
    await repair(ensemble, victim);
    assert.deepEqual([alarmOf(victim), victim.tree.digest()], ["closed", ensemble.leader.tree.digest()]);
  });

  test(`one wrong digest leaves ${description} without an alarm or preserved files`, async (t) => {
    const ensemble = await start(t, options);
    const member = ensemble.member(id);
    await sendOneWrongDigest(ensemble);
    await ensemble.run(SETTLE_MS);
    const { digestMismatches, lookingCount } = member.peer.status().stats;
    assert.deepEqual([digestMismatches, lookingCount], [1, 1]);
    assert.deepEqual([await member.read(ALARM_FILE), preservedFiles(member)], [null, []]);
  });

  test(`an idle leader's digest closes the alarm with which ${description} starts`, async (t) => {
    const ensemble = await start(t, options);
    await ensemble.until("the session expires", () => ensemble.leader.tree.sessions.size === 0);
    await ensemble.member(id).stop();
    await ensemble.member(id).write(ALARM_FILE, "state=mismatch\nzxid=0x100000001\ncause=gap\n");
    await startAll(ensemble, [id]);
    assert.equal(alarmOf(ensemble.member(id)), "closed");
  });
}

test("a leader's diverged tree opens the alarms of its followers, and its own once it follows", async (t) => {
  const ensemble = await start(t);
  const wrong = ensemble.leader;
  diverge(wrong);
  await write(ensemble, "/b");
  await ensemble.clock.runUntil(wrong.peer.database.takeSnapshot());
  await ensemble.run(SETTLE_MS);
  assert.deepEqual(states(ensemble), [mismatch, mismatch, healthy]);
  await changeLeader(ensemble);
  await write(ensemble, "/c");
  const right = ensemble.followers.find((member) => member !== wrong) as Member;
  assert.deepEqual([wrong, right, ensemble.leader].map(alarmOf), ["mismatch", "closed", "mismatch"]);
});

const copies: readonly [about: string, cause: (ensemble: Ensemble, member: Member) => Promise<void>][] = [
  ["a SNAP sync", writeMany],
  ["an automatic repair", async (_, member) => void remove(member, /^snapshot\./)],
];

for (const [description, cause] of copies) {
  test(`after ${description}, only the operator closes the alarm`, async (t) => {
    const ensemble = await start(t, { settings: { snapshotSizeFactor: -1 } });
    const member = ensemble.member(1);
    diverge(member);
    await write(ensemble, "/b");
    await member.stop();
    await cause(ensemble, member);
    for (const path of ["/c", "/d"]) {
      await startAll(ensemble, [1]);
      await write(ensemble, path);
      await ensemble.run(SETTLE_MS);
      assert.deepEqual([alarmOf(member), member.tree.digest()], ["mismatch", ensemble.leader.tree.digest()]);
      await member.stop();
    }
    await acceptData(ensemble, member);
    assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  });
}

/** Opens an alarm whose zxid no digest reaches, so that it also stays open on a follower. */
const openAlarm = ({ peer }: Member) => peer.database.digestAlarm.mismatched(0x7f_0000_0001);
const contains = (files: Iterable<[string, Uint8Array]>, text: string) =>
  [...files].some(([, bytes]) => Buffer.from(bytes).includes(text));
const SNAP_ONLY = { snapshotSizeFactor: -1, "observerMaster.sizeLimit": 1 };

/** Stops a member, which then needs a SNAP sync. */
async function fallBehind(ensemble: Ensemble, member: Member): Promise<void> {
  await member.stop();
  const client = await ensemble.client(ensemble.leader);
  for (let count = 0; count < 600; count++) client.send(create("/a"));
  await client.call(create("/while-away"));
  await ensemble.settle();
}

/** Stops the leader with /truncated in its log only, so that it needs a TRUNC sync. */
async function leaveUncommittedWrite(ensemble: Ensemble, leader: Member): Promise<void> {
  const client = await ensemble.client(leader);
  await ensemble.settle();
  ensemble.isolate(leader);
  client.send(create("/truncated"));
  await ensemble.settle();
  await leader.kill();
  ensemble.heal();
  await ensemble.run(SETTLE_MS);
}

for (const [description, options, id] of learners.filter(([, { hidesExtension }]) => !hidesExtension)) {
  test(`${description} preserves its files once for all snapshots from a server with an alarm`, async (t) => {
    const ensemble = await start(t, { ...options, settings: { ...options.settings, ...SNAP_ONLY } });
    const member = ensemble.member(id);
    await fallBehind(ensemble, member);
    for (const other of ensemble.up) openAlarm(other);
    await startAll(ensemble, [id]);
    const preserved = preservedFiles(member);
    assert.deepEqual([contains(preserved, "/a"), contains(preserved, "/while-away")], [true, false]);
    assert.equal(await member.read(ALARM_FILE), "state=mismatch\nzxid=0x7f00000001\ncause=inherited_copied\n");

    await fallBehind(ensemble, member);
    await startAll(ensemble, [id]);
    await write(ensemble, "/matches");
    await ensemble.run(SETTLE_MS);
    assert.deepEqual([alarmOf(member), preservedFiles(member)], ["mismatch", preserved]);
    await member.stop();
    await acceptData(ensemble, member);
    assert.equal(alarmOf(member), "closed");
  });
}

const harmlessSyncs: readonly [about: string, cause: (ensemble: Ensemble, member: Member) => Promise<unknown>][] = [
  ["a DIFF sync", (ensemble, member) => member.stop().then(() => write(ensemble, "/b"))],
  ["the sync of an empty member", (ensemble, member) => fallBehind(ensemble, member).then(() => member.wipe())],
  ["an automatic repair", (ensemble, member) => fallBehind(ensemble, member).then(() => remove(member, /^snapshot\./))],
  [
    "a SNAP sync with digest.onMismatch=log",
    (ensemble, member) => {
      member.settings = { "digest.onMismatch": "log" };
      return fallBehind(ensemble, member);
    },
  ],
];

for (const [description, cause] of harmlessSyncs) {
  test(`${description} does not pass on the leader's alarm`, async (t) => {
    const ensemble = await start(t, { settings: SNAP_ONLY });
    const member = ensemble.member(1);
    await cause(ensemble, member);
    openAlarm(ensemble.leader);
    await startAll(ensemble, [1]);
    await ensemble.waitUntilServing();
    assert.deepEqual([alarmOf(member), preservedFiles(member)], ["closed", []]);
  });
}

test("an alarm that opens on the leader after LEADERINFO reaches the learner", async (t) => {
  const ensemble = await start(t, { settings: SNAP_ONLY });
  const member = ensemble.member(1);
  await fallBehind(ensemble, member);
  const { leader } = ensemble;
  const source = leader.tree.snapshotSource.bind(leader.tree);
  leader.tree.snapshotSource = () => {
    ensemble.clock.defer(() => openAlarm(leader));
    return source();
  };
  await startAll(ensemble, [1]);
  assert.deepEqual(states(ensemble), [mismatch, healthy, mismatch]);
  assert.equal(contains(preservedFiles(member), "/while-away"), false);
});

for (const [mode, leave, ownWrite] of [
  ["SNAP", fallBehind, "/a"],
  ["TRUNC", leaveUncommittedWrite, "/truncated"],
] as const) {
  /** Returns a stopped member whose next sync comes from a leader with an alarm. */
  async function beforeSync(t: TestContext): Promise<[Ensemble, Member]> {
    const ensemble = await start(t, { settings: SNAP_ONLY });
    const member = mode === "SNAP" ? ensemble.member(1) : ensemble.leader;
    await leave(ensemble, member);
    openAlarm(ensemble.leader);
    return [ensemble, member];
  }

  for (const [operation, path] of [
    ["rename", /digestAlarm/],
    ["link", /./],
    ["rename", /README/],
  ] as const) {
    test(`a learner stores no ${mode} under an alarm until the ${operation} of ${path} has succeeded`, async (t) => {
      const [ensemble, member] = await beforeSync(t);
      const history = () => [...dataFiles(member)].filter(([name]) => /version-2\/(log|snapshot)\./.test(name));
      let before: unknown;
      member.disk.fault = (failing, file) => {
        if (failing !== operation || !path.test(file)) return null;
        before ??= history();
        return "ENOSPC";
      };
      await startAll(ensemble, [member.id]);
      await assert.rejects(member.peer.stopped, { name: "StorageError" });
      assert.deepEqual(history(), before);

      await member.powerFailure();
      member.disk.fault = () => null;
      await startAll(ensemble, [member.id]);
      await write(ensemble, "/matches");
      await ensemble.run(SETTLE_MS);
      assert.deepEqual([alarmOf(member), member.tree.digest()], ["mismatch", ensemble.leader.tree.digest()]);
      const preserved = preservedFiles(member);
      assert.deepEqual([contains(preserved, ownWrite), contains(preserved, "/while-away")], [true, false]);
    });
  }
}

test("a truncation does not change a preserved log", async (t) => {
  const ensemble = await start(t);
  const { leader } = ensemble;
  await leaveUncommittedWrite(ensemble, leader);
  await leader.write(ALARM_FILE, "state=mismatch\nzxid=0x100000001\ncause=copied\n");
  await startAll(ensemble, [leader.id]);
  assert.deepEqual(
    [contains(dataFiles(leader), "/truncated"), contains(preservedFiles(leader), "/truncated")],
    [false, true],
  );
});

test("digest.onMismatch=log only counts a mismatch", async (t) => {
  const ensemble = await start(t, { settings: { "digest.onMismatch": "log" } });
  const victim = ensemble.member(1);
  diverge(victim);
  await write(ensemble, "/b");
  assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  assert.ok(victim.peer.status().stats.digestMismatches > 0);
});

for (const [description, resolve] of [
  ["repaired", repair],
  ["accepted", acceptData],
] as const) {
  test(`a member whose alarm file is damaged refuses its data until it is ${description}`, async (t) => {
    const ensemble = await start(t);
    const member = ensemble.member(1);
    await member.stop();
    await member.write(ALARM_FILE, "state=");
    const before = dataFiles(member);
    await assert.rejects(member.start(), /it is quarantined.*vivarium doctor.*vivarium repair/);
    assert.deepEqual(dataFiles(member), before);
    await resolve(ensemble, member);
    assert.deepEqual(states(ensemble), [healthy, healthy, healthy]);
  });
}

for (const [description, lost] of [
  ["snapshots", /^snapshot\./],
  ["snapshots and logs", /^(snapshot|log)\./],
  ["currentEpoch", /^currentEpoch$/],
] as const) {
  test(`a quarantined member that has lost its ${description} is not repaired automatically`, async (t) => {
    const member = (await start(t)).member(1);
    await member.stop();
    remove(member, lost);
    await member.write(ALARM_FILE, "state=");
    const before = dataFiles(member);
    await assert.rejects(member.start(), /vivarium repair/);
    assert.deepEqual(dataFiles(member), before);
  });
}

test("healthy members that logged a wrong leader's digests serve, and the one that follows closes its alarm", async (t) => {
  const ensemble = await afterWrongLeader(t);
  await startAll(ensemble, [1, 2]);
  assert.deepEqual(states(ensemble), [healthy, mismatch]);
  await startAll(ensemble, [3]);
  await write(ensemble, "/c");
  assert.deepEqual(states(ensemble), [healthy, mismatch, mismatch]);
});

for (const [role, id, expected] of [
  ["follower", 1, [gap, healthy, healthy]],
  ["leader", 3, [mismatch, mismatch, gap]],
] as const) {
  test(`a ${role} that crossed a gap serves, with an alarm that names the gap`, async (t) => {
    const ensemble = await start(t);
    const victim = ensemble.member(id);
    await loseEndOfEpoch(ensemble, victim);
    await startAll(ensemble, [3, 2, 1]);
    await write(ensemble, "/after");
    await ensemble.run(SETTLE_MS);
    assert.deepEqual([victim.role, states(ensemble)], [role, expected]);
    const reasons = victim.logs.records.map(({ fields }) => fields["reason"]);
    assert.ok(reasons.includes("its log replay may have crossed a gap in the log before zxid 0x200000001"));
    assert.match(await ensemble.fourLetterWord(victim, "mntr"), /^zk_digest_alarm_gap\t1$/m);
    await assertServes(ensemble, ensemble.member(2), ["/lost"]);
  });
}

for (const [mode, snapshotSizeFactor] of [
  ["SNAP", -1],
  ["DIFF", 1000],
] as const) {
  test(`a leader that spreads a gap by ${mode} keeps its alarm when the copy leads`, async (t) => {
    const ensemble = await start(t, { settings: { snapshotSizeFactor } });
    await ensemble.member(1).stop();
    await loseEndOfEpoch(ensemble, ensemble.member(3), () => writeMany(ensemble));
    ensemble.member(2).wipe();
    await startAll(ensemble, [3, 1]);
    assert.equal(await ensemble.member(3).read(ALARM_FILE), "state=mismatch\nzxid=0x200000001\ncause=gap_copied\n");
    await startAll(ensemble, [2]);
    await changeLeader(ensemble);
    await write(ensemble, "/after");
    await ensemble.run(SETTLE_MS);
    assert.equal(ensemble.member(3).tree.digest(), ensemble.leader.tree.digest());
    assert.notEqual(alarmOf(ensemble.member(3)), "closed");
  });
}

test("a sole voter and recover refuse a possible gap until the operator has accepted the data", async (t) => {
  const ensemble = await start(t, { servers: 1, settings: { standaloneEnabled: false } });
  const member = ensemble.member(1);
  const { config } = member.peer.status();
  await loseEndOfEpoch(ensemble, member);
  const refusal = /may have crossed a gap.*digest\.onMismatch=log/;
  await assert.rejects(member.start(), refusal);
  const environment = { clock: ensemble.clock, disk: member.disk };
  await assert.rejects(
    ensemble.clock.runUntil(recoverMember({ config, logger: member.logs.logger, environment })),
    refusal,
  );
  await acceptData(ensemble, member);
  assert.deepEqual(states(ensemble), [healthy]);
});

for (const [servers, expected] of [
  [3, gap],
  [1, mismatch],
] as const) {
  test(`a gap that one transaction follows leaves one of ${servers} voters in the state ${expected[1]}`, async (t) => {
    const ensemble = await start(t, { servers, settings: { standaloneEnabled: false } });
    await ensemble.run(SETTLE_MS);
    // The only transaction of the next epoch expires the session that created /lost.
    await loseEndOfEpoch(ensemble, ensemble.member(1), () => ensemble.settle());
    await startAll(ensemble, [1]);
    assert.deepEqual(states(ensemble), [expected]);
  });
}
