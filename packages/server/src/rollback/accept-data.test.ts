import assert from "node:assert/strict";
import { basename, resolve } from "node:path";
import { describe, test } from "node:test";
import { zxidEpoch } from "@vivarium/core/protocol";
import { dataOf, getData, pathPattern, setData } from "@vivarium/test-support";
import {
  assertServes,
  corrupt,
  dataFiles,
  ensembleWithData,
  PATHS,
  putBack,
  repairStatus,
  VERSION_2,
  write,
} from "../ensemble/testing/damaged-files.ts";
import type { Ensemble } from "../ensemble/testing/ensemble.ts";
import type { Member } from "../ensemble/testing/member.ts";
import { Compression, writeSnapshot } from "../storage/index.ts";
import { acceptData } from "./accept-data.ts";

type Files = ReadonlyMap<string, Uint8Array>;
/** Builds a member's files from those before and after the later writes. */
type Rollback = (before: Files, after: Files) => Files;

const LONG_MS = 10_000;
const only = (files: Files, isKept: (path: string) => boolean) => [...files].filter(([path]) => isKept(path));
const isData = (path: string) => /^(log|snapshot)\./.test(basename(path));
const isInLogDir = (path: string) => path.startsWith("/logs/");
/** Takes the matching files from before the later writes, and the others from afterwards. */
const older =
  (matches: (path: string) => boolean): Rollback =>
  (before, after) =>
    new Map([...only(before, matches), ...only(after, (path) => !matches(path))]);

async function accept(ensemble: Ensemble, member: Member, isConfirmed = true) {
  const result = await ensemble.clock.runUntil(acceptData({ ...(await member.toolOptions()), isConfirmed }));
  assert.ok(result.outcome !== "not needed");
  return result;
}

/** A stopped ensemble that wrote `/later` in a later epoch than {@link PATHS}, and the files of its members. */
async function twoEpochs() {
  const ensemble = await ensembleWithData({ settings: { dataLogDir: "/logs" } });
  for (const member of ensemble.members) await member.stop();
  const before = ensemble.members.map(dataFiles);
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  await write(ensemble, ["/later"]);
  await ensemble.assertConverged();
  const laterZxid = ensemble.leader.tree.lastProcessedZxid;
  for (const member of ensemble.members) await member.stop();
  const rollBack = (member: Member, rollback: Rollback) =>
    putBack(member, rollback(before[member.id - 1] as Files, dataFiles(member)));
  return { ensemble, rollBack, laterZxid };
}

const rollbacks: { name: string; rollback: Rollback; served: string[] }[] = [
  { name: "snapshots and logs put back from a copy", rollback: older(isData), served: PATHS },
  { name: "an older log volume", rollback: older(isInLogDir), served: PATHS },
  { name: "an older dataDir volume", rollback: older((path) => !isInLogDir(path)), served: [...PATHS, "/later"] },
  {
    name: "deleted snapshots and logs",
    rollback: (_, after) => new Map(only(after, (path) => !isData(path))),
    served: [],
  },
];

for (const others of ["stopped", "running"]) {
  describe(`the ensemble serves the accepted data, and reuses no zxid, if the other members are ${others}`, () => {
    for (const { name, rollback, served } of rollbacks) {
      test(name, async () => {
        const { ensemble, rollBack, laterZxid } = await twoEpochs();
        for (const member of ensemble.members) rollBack(member, rollback);
        if (others === "running") for (const member of ensemble.members) await member.start();
        for (const member of ensemble.members) {
          if (member.isUp) await member.stop();
          const before = dataFiles(member);
          assert.equal((await accept(ensemble, member, false)).outcome, "not confirmed");
          assert.deepEqual(dataFiles(member), before);
          const result = await accept(ensemble, member);
          assert.deepEqual([result.outcome, result.durableZxid], ["accepted", laterZxid]);
          const expected = others === "running" ? result.lastZxid : "unreachable";
          assert.deepEqual(
            result.others.map(({ lastZxid }) => lastZxid),
            [expected, expected],
          );
          assert.deepEqual(only(dataFiles(member), isData), only(before, isData));
          if (others === "running") await member.start();
        }
        for (const member of ensemble.members) if (!member.isUp) await member.start();
        await ensemble.waitUntilServing();
        for (const member of ensemble.members) {
          await assertServes(ensemble, member, served);
          const present = [...PATHS, "/later"].filter((path) => member.tree.nodes.findPath(path) >= 0);
          assert.deepEqual([present, member.peer.status().ensemble?.repair.recentAttempts], [served, 0]);
        }
        assert.ok(zxidEpoch(ensemble.leader.tree.lastProcessedZxid) > zxidEpoch(laterZxid));
        await ensemble.end();
      });
    }
  });
}

test("the data can be accepted on all members at the same time", async () => {
  const { ensemble, rollBack } = await twoEpochs();
  for (const member of ensemble.members) rollBack(member, older(isData));
  // Each run holds its member's election port open, so that the member appears to be running.
  const run = async (member: Member) =>
    acceptData({ ...(await member.toolOptions()), isConfirmed: true, isRunning: async () => true });
  const results = await ensemble.clock.runUntil(Promise.all(ensemble.members.map(run)));
  assert.deepEqual(
    results.map(({ outcome }) => outcome),
    ["accepted", "accepted", "accepted"],
  );
  await ensemble.end();
});

describe("the data is not accepted while a running member has later data", () => {
  const cases: Record<string, (others: [Member, Member]) => Promise<unknown>> = {
    "it serves": async (others) => {
      for (const member of others) await member.start();
    },
    "it has no quorum": ([member]) => member.start(),
    "it is damaged and waits": ([member]) => {
      corrupt(member, /^snapshot\./);
      return member.start();
    },
  };
  for (const [name, startOthers] of Object.entries(cases)) {
    test(name, async () => {
      const { ensemble, rollBack, laterZxid } = await twoEpochs();
      const [first, member, last] = ensemble.members as [Member, Member, Member];
      rollBack(member, older(isData));
      await startOthers([last, first]);
      await ensemble.run(LONG_MS);
      const before = dataFiles(member);
      const { outcome, others } = await accept(ensemble, member);
      assert.equal(outcome, "refused");
      assert.ok(Number(others.at(-1)?.lastZxid) >= laterZxid);
      assert.deepEqual(dataFiles(member), before);
      await ensemble.end();
    });
  }
});

test("a member with accepted data loses the election to one that has more, even from an earlier epoch", async () => {
  const { ensemble, rollBack } = await twoEpochs();
  const [intact, , member] = ensemble.members as [Member, Member, Member];
  rollBack(intact, (before) => before);
  rollBack(member, (_, after) => new Map(only(after, (path) => !isInLogDir(path) && !/snapshot\.[^0]/.test(path))));
  await member.write("/logs/version-2/vivarium.watermark", "");
  assert.equal((await accept(ensemble, member)).lastZxid, 0);
  for (const started of [member, intact]) await started.start();
  await ensemble.waitUntilServing();
  await assertServes(ensemble, member, PATHS);
  await ensemble.end();
});

test("a member that was left out copies the accepted data", async () => {
  const { ensemble, rollBack } = await twoEpochs();
  for (const member of ensemble.members) rollBack(member, older(isData));
  for (const member of ensemble.members.slice(1)) await accept(ensemble, member);
  for (const member of ensemble.members) await member.start();
  assert.equal(repairStatus(ensemble.member(1)), "repairing");
  await ensemble.assertConverged({ allowErrorsFrom: ensemble.member(1) });
  await ensemble.end();
});

describe("damaged data is not accepted", () => {
  const firstLog = "/logs/version-2/log.100000001";
  const cases: Record<string, (member: Member) => void> = {
    "a flipped bit in the log": (member) => corrupt(member, /^log\./),
    "a zeroed block in the log": (member) =>
      member.disk.setContent(firstLog, dataFiles(member).get(firstLog)?.fill(0, 512, 1024) ?? null),
    "no readable snapshot": (member) => corrupt(member, /^snapshot\./),
    "an invalid epoch file": (member) => member.disk.setContent(`${VERSION_2}/acceptedEpoch`, Buffer.from("x")),
  };
  for (const [name, damage] of Object.entries(cases)) {
    test(name, async () => {
      const { ensemble, rollBack } = await twoEpochs();
      const member = ensemble.member(1);
      rollBack(member, older(isData));
      damage(member);
      const before = dataFiles(member);
      await assert.rejects(accept(ensemble, member), { name: "StorageError" });
      assert.deepEqual(dataFiles(member), before);
    });
  }
});

test("the problem names the file that it is about", async () => {
  const { ensemble, rollBack } = await twoEpochs();
  const member = ensemble.member(1);
  rollBack(
    member,
    older((path) => !isInLogDir(path)),
  );
  assert.match((await accept(ensemble, member, false)).problem, pathPattern(/^\/data\/version-2\/\w+Epoch: it says/));
  await ensemble.end();
});

for (const directory of [VERSION_2, "/logs/version-2"]) {
  test(`a missing ${directory} is refused, also after a start has created it, until the operator confirms it`, async () => {
    const { ensemble, rollBack } = await twoEpochs();
    const member = ensemble.member(1);
    rollBack(member, (_, after) => new Map(only(after, (path) => !path.startsWith(directory) && !isData(path))));
    await ensemble.clock.runUntil(member.disk.removeDirectory(directory));
    await assert.rejects(accept(ensemble, member), {
      file: resolve(directory),
      message: /: it does not exist\. Check .* mounted.* on purpose, create it/,
    });
    assert.equal(await ensemble.clock.runUntil(member.disk.stat(directory)), null);
    await member.start();
    await ensemble.run(LONG_MS);
    await member.kill();
    const before = dataFiles(member);
    await assert.rejects(accept(ensemble, member), {
      file: resolve(directory),
      message: /mounted.*vivarium\.watermark/,
    });
    assert.deepEqual(dataFiles(member), before);
    await member.write(`${directory}/vivarium.watermark`, "");
    assert.equal((await accept(ensemble, member)).outcome, "accepted");
    await ensemble.end();
  });
}

/**
 * A stopped ensemble in which member 1 wrote two snapshots during writes to `/n0`, and then got an older log back.
 * @param unlogged how many writes that log lacks from before the snapshots began
 */
async function snapshotsAheadOfLog(unlogged: number, rollback: Rollback) {
  const ensemble = await ensembleWithData({ settings: { dataLogDir: "/logs" } });
  const { clock } = ensemble;
  const member = ensemble.member(1);
  const client = await ensemble.client(member);
  await client.call(setData("/n0", "logged"));
  await ensemble.assertConverged();
  const before = ensemble.members.map(dataFiles);
  const loggedZxid = member.tree.lastProcessedZxid;
  for (let count = 0; count < unlogged; count++) await client.call(setData("/n0", "not logged"));
  for (let count = 0; count < 2; count++) {
    const source = member.tree.snapshotSource();
    await client.call(setData("/n0", "only in the snapshot"));
    const location = { disk: member.disk, clock, directory: VERSION_2, unfinishedSuffix: "0" };
    const format = { compression: Compression.none, lastProcessedZxid: true };
    const { signal } = new AbortController();
    await clock.runUntil(writeSnapshot(source, { ...location, ...format, signal, onComplete() {} }));
  }
  for (const each of ensemble.members) await each.stop();
  const after = dataFiles(member);
  for (const each of ensemble.members) putBack(each, before[each.id - 1] as Files);
  putBack(member, rollback(before[0] as Files, after));
  return { ensemble, member, loggedZxid };
}

const isSnapshot = (path: string) => basename(path).startsWith("snapshot.");

describe("snapshots that are ahead of the log give way to an older one, also after a crash at any disk operation", () => {
  const cases = [
    { name: "they began at the end of the log", unlogged: 0, rollback: older(isInLogDir) },
    { name: "they began after the end of the log", unlogged: 2, rollback: older(isInLogDir) },
    { name: "no other file shows the rollback", unlogged: 0, rollback: older((path) => !isSnapshot(path)) },
  ];
  for (const { name, unlogged, rollback } of cases) {
    test(name, async () => {
      const { ensemble, member, loggedZxid } = await snapshotsAheadOfLog(unlogged, rollback);
      const files = ensemble.members.map(dataFiles);
      const preview = await accept(ensemble, member, false);
      assert.deepEqual([preview.lastZxid, preview.isFuzzy, preview.setAside.length], [loggedZxid, false, 2]);
      assert.deepEqual(dataFiles(member), files[0]);
      const options = { ...(await member.toolOptions()), isConfirmed: true };
      for (let changes = 0, isDone = false; !isDone; changes++) {
        for (const each of ensemble.members) putBack(each, files[each.id - 1] as Files);
        let remaining = changes;
        member.disk.fault = (operation) => (/sync|rename|unlink/i.test(operation) && remaining-- <= 0 ? "EIO" : null);
        await ensemble.clock.runUntil(acceptData(options)).catch((error) => assert.equal(error.name, "StorageError"));
        isDone = remaining >= 0;
        member.disk.fault = () => null;
        member.disk.crash();
        if (!isDone) await ensemble.clock.runUntil(acceptData(options));
        if (isDone)
          for (const { to } of preview.setAside) assert.ok(await ensemble.clock.runUntil(member.disk.stat(to)));
        for (const each of ensemble.members) await each.start();
        await ensemble.assertConverged();
        assert.equal(dataOf(await (await ensemble.client(member)).call(getData("/n0"))), "logged");
        await ensemble.end();
      }
    });
  }
});

describe("a snapshot that is ahead of the log is kept and reported", () => {
  const cases: Record<string, RegExp> = {
    "if there is no log": /\/log\./,
    "if no older snapshot is complete": /\/snapshot\.(0|100000000)$/,
  };
  for (const [name, deleted] of Object.entries(cases)) {
    test(name, async () => {
      const rollback: Rollback = (before, after) =>
        new Map(only(older(isInLogDir)(before, after), (path) => !deleted.test(path)));
      const { ensemble, member, loggedZxid } = await snapshotsAheadOfLog(0, rollback);
      const { lastZxid, isFuzzy, setAside } = await accept(ensemble, member);
      assert.deepEqual([lastZxid, isFuzzy, setAside], [loggedZxid + 1, true, []]);
    });
  }
});
