/** When members write snapshots and start logs, and what TRUNC and an operator's cleanup job may then delete. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { assertServes, dataFiles, ensembleWithData, PATHS, remove, write } from "./testing/damaged-files.ts";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const HOUR_MS = 3_600_000;
const LARGE_TREE = { snapCount: 10, snapLogRatio: 100 };

const pathsFrom = (prefix: string, count: number) => Array.from({ length: count }, (_, index) => `${prefix}${index}`);
const zxidOf = (path: string) => Number.parseInt(basename(path).split(".")[1] as string, 16);

/** The member's logs or snapshots, oldest first. */
function filesOf(member: Member, kind: "log" | "snapshot"): string[] {
  const paths = [...dataFiles(member).keys()].filter((path) => new RegExp(`/${kind}\\.[0-9a-f]+$`).test(path));
  return paths.sort((a, b) => zxidOf(a) - zxidOf(b));
}

function keepNewest(member: Member, count: number): void {
  for (const kind of ["log", "snapshot"] as const) {
    for (const path of filesOf(member, kind).slice(0, -count)) member.disk.setContent(path, null);
  }
}

/** Makes each sync of a snapshot take this long. */
function delaySnapshots({ disk }: Member, syncMs: number): void {
  const { perform } = Object.getPrototypeOf(disk) as typeof disk;
  disk.perform = function (operation, path, act, delayMs) {
    const isSlow = operation === "datasync" && path.includes("snapshot");
    return perform.call(this, operation, path, act, isSlow ? syncMs : delayMs) as never;
  };
}

async function restartAll(ensemble: Ensemble, how: "stop" | "kill", whileDown = (_: Member) => {}): Promise<void> {
  for (const member of ensemble.members) await member[how]();
  for (const member of ensemble.members) whileDown(member);
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
}

/** Makes the leader log a create that no other member receives, and kills the leader. */
async function logUncommitted(ensemble: Ensemble): Promise<Member> {
  const { leader } = ensemble;
  const client = await ensemble.client(leader);
  ensemble.isolate(leader);
  client.sendBatch(create("/uncommitted"));
  await ensemble.settle();
  for (const member of [leader, ...ensemble.followers]) await member.kill();
  ensemble.heal();
  return leader;
}

const HISTORIES: [string, settings: object, snapshotMs: number, between: (ensemble: Ensemble) => Promise<void>][] = [
  ["writes to a large tree", LARGE_TREE, 0, async () => {}],
  ["restarts", {}, 0, (ensemble) => restartAll(ensemble, "stop")],
  ["restarts during slow snapshots", {}, 5000, (ensemble) => restartAll(ensemble, "stop")],
  ["crashes during slow snapshots", {}, 5000, (ensemble) => restartAll(ensemble, "kill")],
  [
    "elections that abandon snapshots",
    { snapCount: 10 },
    HOUR_MS,
    async (ensemble) => {
      for (const member of ensemble.members) ensemble.isolate(member);
      await ensemble.until("no member serves", () => ensemble.members.every(({ role }) => role === null));
      ensemble.heal();
      await ensemble.waitUntilServing();
    },
  ],
];

for (const [history, settings, snapshotMs, between] of HISTORIES) {
  test(`after ${history}, the newest three logs reach back to the newest snapshot`, async () => {
    const ensemble = await Ensemble.start({ settings: { ...settings } });
    for (const member of ensemble.members) delaySnapshots(member, snapshotMs);
    const written: string[] = [];
    for (let round = 0; round < 6; round++) {
      await between(ensemble);
      written.push(...pathsFrom(`/r${round}-`, 12));
      await write(ensemble, written.slice(-12));
      for (const member of ensemble.members) keepNewest(member, 3);
    }
    await restartAll(ensemble, "kill", (member) => delaySnapshots(member, 0));
    await assertServes(ensemble, ensemble.leader, written);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

/** Returns an ensemble whose leader has logged enough for six snapshots, and has committed none of it. */
async function ensembleWithoutCommits({
  requestsSnapshots = false,
} = {}): Promise<{ ensemble: Ensemble; member: Member }> {
  const ensemble = await Ensemble.start({ settings: { snapCount: 10 } });
  const member = ensemble.leader;
  const client = await ensemble.client(member);
  ensemble.isolate(member);
  for (const path of pathsFrom("/uncommitted", 60)) {
    client.sendBatch(create(path));
    await ensemble.run(10);
    if (requestsSnapshots) await ensemble.clock.runUntil(member.peer.status().takeSnapshot());
  }
  assert.equal(member.peer.database.storage.lastDurable - member.tree.lastProcessedZxid, 60);
  return { ensemble, member };
}

for (const kind of ["scheduled", "requested"]) {
  test(`the newest three logs of a leader that cannot commit reach back to its newest ${kind} snapshot`, async () => {
    const { ensemble, member } = await ensembleWithoutCommits({ requestsSnapshots: kind === "requested" });
    await member.kill();
    keepNewest(member, 3);
    await member.start();
    assert.deepEqual(member.logged("error"), []);
    ensemble.heal();
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a leader that could not commit writes a snapshot at its next write", async () => {
  const { ensemble, member } = await ensembleWithoutCommits();
  const { lastDurable } = member.peer.database.storage;
  ensemble.heal();
  await ensemble.assertConverged();
  await write(ensemble, ["/later"]);
  assert.equal(ensemble.leader, member);
  assert.ok(filesOf(member, "snapshot").some((path) => zxidOf(path) >= lastDurable));
  await ensemble.end();
});

test("an ensemble that was restarted and stopped at once needs no logs, as in Apache's testLateLogs", async () => {
  const ensemble = await ensembleWithData();
  for (const member of ensemble.members) delaySnapshots(member, 300);
  await restartAll(ensemble, "stop");
  await restartAll(ensemble, "stop", (member) => remove(member, /^log\./));
  await write(ensemble, ["/later"]);
  await restartAll(ensemble, "stop");
  await assertServes(ensemble, ensemble.leader, [...PATHS, "/later"]);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a large tree delays a snapshot for at most an hour, so that deleting files by age leaves one", async () => {
  const ensemble = await Ensemble.start({ settings: { ...LARGE_TREE, tickTime: 60_000 } });
  await write(ensemble, pathsFrom("/n", 12));
  await ensemble.run(HOUR_MS);
  assert.equal(filesOf(ensemble.leader, "snapshot").length, 1);
  await write(ensemble, ["/later"]);
  for (const member of ensemble.members) assert.equal(filesOf(member, "snapshot").length, 2);
  await ensemble.end();
});

for (const [code, role] of [
  ["ENOSPC", "follower"],
  ["EIO", null],
] as const) {
  test(`${code} from the snapshot after a start ${role === null ? "stops the member" : "is not fatal"}`, async () => {
    const ensemble = await ensembleWithData();
    const [member] = ensemble.followers as [Member];
    await member.stop();
    member.disk.fault = (operation, path) => (operation === "datasync" && /snapshot.*tmp/.test(path) ? code : null);
    await member.start();
    await ensemble.run(2000);
    await write(ensemble, ["/later"]);
    assert.deepEqual(member.logged("error"), role === null ? ["a snapshot cannot be written"] : []);
    if (role !== null) await assertServes(ensemble, member, ["/later"]);
    await ensemble.end();
  });
}

test("a snapshot that becomes due during a DIFF starts when the follower serves", async () => {
  const ensemble = await Ensemble.start({ settings: { snapCount: 10 } });
  const [member] = ensemble.followers as [Member];
  await member.stop();
  await write(ensemble, pathsFrom("/n", 12));
  delaySnapshots(member, 100);
  await member.start();
  await ensemble.assertConverged();
  await ensemble.run(200);
  assert.deepEqual(filesOf(member, "snapshot").map(zxidOf), [0, member.tree.lastProcessedZxid]);
  await ensemble.end();
});

test("a snapshot that an operator requests from a read-only member does not see the next DIFF", async () => {
  const ensemble = await ensembleWithData({ settings: { "readonlymode.enabled": true } });
  const [member] = ensemble.followers as [Member];
  ensemble.isolate(member);
  await write(ensemble, ["/missed"]);
  await ensemble.until("it is read-only", () => member.role === null && member.peer.status().server !== null);
  assert.notEqual(await ensemble.clock.runUntil(member.peer.status().takeSnapshot()), null);
  delaySnapshots(member, 20_000);
  const requests = [member.peer.status().takeSnapshot()];
  member.onApplied = () => requests.push(member.peer.status().takeSnapshot());
  ensemble.heal();
  await ensemble.assertConverged();
  assert.deepEqual(await ensemble.clock.runUntil(Promise.all(requests)), [null, null, null]);
  await ensemble.end();
});

const UNREACHABLE_TARGETS: [string, (member: Member) => void][] = [
  ["no older snapshot", (member) => remove(member, /^snapshot\.0$/)],
  ["no log after the older snapshot", (member) => remove(member, /^log\./)],
  ["a damaged older snapshot", (member) => member.disk.setContent("/data/version-2/snapshot.0", new Uint8Array(9))],
];

for (const [problem, damage] of UNREACHABLE_TARGETS) {
  test(`a member with ${problem} answers TRUNC by asking for a snapshot, even if the leader needs it`, async () => {
    const ensemble = await ensembleWithData();
    const member = await logUncommitted(ensemble);
    await member.start();
    await ensemble.clock.runUntil(member.peer.database.takeSnapshot());
    await member.stop();
    damage(member);
    const [other, absent] = ensemble.members.filter((candidate) => candidate !== member) as [Member, Member];
    for (const peer of [other, absent]) await peer.start();
    await ensemble.waitUntilServing();
    for (const peer of [other, absent]) await peer.kill();
    for (const peer of [other, member]) await peer.start();
    await ensemble.assertConverged();
    assert.ok(member.logs.records.some(({ fields }) => `${fields["reason"]}`.includes("asks for a snapshot")));
    await ensemble.restart(member);
    await ensemble.assertConverged();
    await assertServes(ensemble, member, PATHS);
    assert.equal(await (await ensemble.client(member)).outcome(exists("/uncommitted")), "NONODE");
    await ensemble.end();
  });
}

for (const [problem, damage] of UNREACHABLE_TARGETS) {
  test(`a member with ${problem} also gets the snapshot if its vote is restricted`, async () => {
    const ensemble = await ensembleWithData();
    const member = await logUncommitted(ensemble);
    await member.start();
    await ensemble.clock.runUntil(member.peer.database.takeSnapshot());
    await member.stop();
    damage(member);
    member.disk.setContent("/data/version-2/voteRestriction", Uint8Array.of(0));
    for (const peer of ensemble.members) if (peer !== member) await peer.start();
    await ensemble.waitUntilServing();
    await member.start();
    await ensemble.assertConverged();
    assert.ok(member.logs.records.some(({ fields }) => fields["state"] === "observing"));
    assert.ok(member.logs.records.some(({ fields }) => `${fields["reason"]}`.includes("asks for a snapshot")));
    await assertServes(ensemble, member, PATHS);
    assert.equal(await (await ensemble.client(member)).outcome(exists("/uncommitted")), "NONODE");
    await ensemble.end();
  });
}

/** A stopped follower with autopurge, five snapshots that one log each follows, and a full disk. */
async function followerWithFullDisk(): Promise<{ ensemble: Ensemble; member: Member }> {
  const ensemble = await ensembleWithData({ settings: { dataLogDir: "/logs", "repair.automatic": false } });
  const [member] = ensemble.followers as [Member];
  for (const path of pathsFrom("/s", 4)) {
    await ensemble.clock.runUntil(member.peer.database.takeSnapshot());
    member.peer.database.storage.rollLog();
    await write(ensemble, [path]);
  }
  await member.stop();
  member.settings = { "autopurge.purgeInterval": 1 };
  return { ensemble, member };
}

test("a member purges before its first write, so it starts on a full disk", async () => {
  const { ensemble, member } = await followerWithFullDisk();
  member.disk.fault = (operation) =>
    operation === "write" && filesOf(member, "snapshot").length > 4 ? "ENOSPC" : null;
  await member.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("the purge at a start keeps what recovery needed because the newest three snapshots are damaged", async () => {
  const { ensemble, member } = await followerWithFullDisk();
  for (const path of filesOf(member, "snapshot").slice(-3)) {
    const content = dataFiles(member).get(path) as Uint8Array;
    member.disk.setContent(path, content.with(100, (content[100] as number) ^ 1));
  }
  ensemble.isolate(member);
  await member.start();
  await ensemble.settle();
  assert.ok(filesOf(member, "snapshot").includes("/data/version-2/snapshot.0"));
  await ensemble.restart(member);
  ensemble.heal();
  await ensemble.assertConverged();
  await ensemble.end();
});

for (const [problem, files] of [
  ["its log volume is empty", /^\/logs\//],
  ["an epoch file is missing", /acceptedEpoch$/],
] as const) {
  test(`a member does not purge if ${problem}`, async () => {
    const { ensemble, member } = await followerWithFullDisk();
    for (const path of dataFiles(member).keys()) if (files.test(path)) member.disk.setContent(path, null);
    const before = [filesOf(member, "snapshot"), filesOf(member, "log")];
    await assert.rejects(member.start(), { name: "StorageError" });
    assert.deepEqual([filesOf(member, "snapshot"), filesOf(member, "log")], before);
    await ensemble.end();
  });
}
