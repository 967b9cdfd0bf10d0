// Backups of servers with a non-linear history: SNAP syncs, truncations, rollbacks, lagging and emptied members.

import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import { TxnHeader, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  DamagedDataError,
  DIGEST_ALARM_FILE,
  writeClusterId,
  writeDigestAlarm,
  writeFileAtomically,
} from "../storage/index.ts";
import { FAILED_MULTI } from "../storage/testing/txn-forms.ts";
import {
  applyRetention,
  type Backup,
  BackupFolder,
  findRestorePoint,
  loadBackup,
  type Origin,
  type OriginStatus,
  originOf,
  originOfServer,
  type RestorePoint,
  type Retention,
  rangeOf,
  takeBackup,
} from "./index.ts";
import { newDisk, SmallServer, START_MS } from "./testing/small-server.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
const NOW_MS = START_MS + DAY_MS;
const [CLUSTER_A, CLUSTER_B] = ["a".repeat(32), "b".repeat(32)];

/** A backup folder, and the servers on its disk. Servers that create the same number of nodes have the same history. */
class BackupFixture {
  readonly disk: Disk = newDisk();
  readonly folder = new BackupFolder({ disk: this.disk, path: "/backups", key: null });

  async server(dataDir: string, nodes: number, clusterId?: string): Promise<SmallServer> {
    const server = await SmallServer.start(this.disk, dataDir);
    await server.storage.epochs.setCurrentEpoch(1);
    await server.create(nodes);
    if (clusterId !== undefined) {
      await writeClusterId(this.disk, `${dataDir}/version-2`, {
        id: clusterId,
        isConfirmed: true,
        origin: null,
        epoch: 1,
      });
    }
    return server;
  }

  async backUp(from: string | Origin, { isFull = false, status = null as OriginStatus | null } = {}) {
    const origin =
      typeof from === "string" ? { ...originOf(this.disk, { dataDir: from }), status: async () => status } : from;
    const lock = await this.folder.lock("a test");
    const options = { folder: this.folder, origin, isFull, nowMs: () => NOW_MS, onNotice: () => {} };
    return takeBackup(options).finally(() => lock.release());
  }

  backups() {
    return this.folder.backups((problem) => assert.fail(problem));
  }

  async restore(point?: RestorePoint) {
    const { backup, through, warnings } = await findRestorePoint(await this.backups(), point);
    const { tree } = await loadBackup(backup, through);
    return { zxid: tree.lastProcessedZxid, digest: tree.digest(), warnings: warnings.join("\n") };
  }

  /** Checks that the default restore is the current state of this server. */
  async assertRestores({ tree }: SmallServer): Promise<void> {
    const { zxid, digest } = await this.restore();
    assert.deepEqual([zxidHex(zxid), digest], [zxidHex(tree.lastProcessedZxid), tree.digest()]);
  }

  async applyRetentionPolicy(retention: Retention): Promise<string[]> {
    const deleted: string[] = [];
    for await (const { name } of applyRetention(this.folder, retention, NOW_MS + 30 * DAY_MS)) deleted.push(name);
    return deleted;
  }
}

async function enterEpoch(server: SmallServer, epoch: number): Promise<void> {
  await server.storage.epochs.setCurrentEpoch(epoch);
  server.zxid = epoch * 2 ** 32;
}

/** The follower gets the leader's state as a snapshot, and continues from there. */
async function snapSync(follower: SmallServer, leader: SmallServer): Promise<SmallServer> {
  await follower.storage.replace(leader.tree.snapshotSource());
  return Object.assign(new SmallServer(follower.storage, leader.tree), { zxid: leader.zxid, nowMs: leader.nowMs });
}

/** A running server that is in sync with its leader. */
function runningOrigin(fixture: BackupFixture, dataDir: string, { tree }: SmallServer): Origin {
  const server = { latestCommitted: async () => tree.lastProcessedZxid };
  const status = () => ({ server, serverState: "follower", lastSafe: tree.lastProcessedZxid });
  return originOfServer(fixture.disk, { dataDir }, status) ?? assert.fail();
}

for (const isFork of [false, true]) {
  test(`a backup that ends in a failed multi is ${isFork ? "not continued from a fork" : "continued from a member that has logged other bytes for it"}`, async () => {
    const fixture = new BackupFixture();
    const isNew: boolean[] = [];
    for (const [at, body] of FAILED_MULTI.bodies.entries()) {
      const server = await fixture.server(`/data${at}`, 3, CLUSTER_A);
      const time = server.nowMs + (isFork ? at : 0);
      const header = { clientId: 5n, cxid: 1, zxid: ++server.zxid, time, type: FAILED_MULTI.type };
      server.storage.append(Buffer.concat([encode(TxnHeader, header), body]), header.zxid);
      await server.create(at);
      isNew.push((await fixture.backUp(`/data${at}`)).isNew);
    }
    assert.deepEqual(isNew, [true, isFork]);
  });
}

for (const isArchive of [false, true]) {
  for (const [after, epoch, writes] of [
    ["no write", 1, 0],
    ["more writes", 1, 3],
    ["a new leader's writes", 2, 3],
  ] as const) {
    test(`${isArchive ? "the archive" : "a backup"} has everything after a SNAP sync and ${after}`, async () => {
      const fixture = new BackupFixture();
      let follower = await fixture.server("/follower", 5, CLUSTER_A);
      const backUp = () => fixture.backUp(isArchive ? runningOrigin(fixture, "/follower", follower) : "/follower");
      await backUp();
      follower = await snapSync(follower, await fixture.server("/leader", 20));
      if (epoch > 1) await enterEpoch(follower, epoch);
      await follower.create(writes);
      assert.equal((await backUp()).isNew, true);
      await fixture.assertRestores(follower);
      await follower.create(2);
      assert.equal((await backUp()).isNew, false);
      await fixture.assertRestores(follower);
      assert.equal(
        (await fixture.applyRetentionPolicy({ count: 1 })).length,
        1,
        "both backups belong to the same history",
      );
    });
  }
}

test("a backup fails if the snapshot that covers a gap is damaged", async () => {
  for (const writes of [0, 3]) {
    const fixture = new BackupFixture();
    const follower = await snapSync(await fixture.server("/follower", 5), await fixture.server("/leader", 20));
    await enterEpoch(follower, 2);
    await follower.create(writes);
    await writeFileAtomically(fixture.disk, "/follower/version-2/snapshot.100000014", "damaged");
    await assert.rejects(fixture.backUp("/follower"), /up to 0x100000014 are missing/);
    assert.deepEqual(await fixture.backups(), []);
  }
});

test("corruption that a later snapshot covers starts a new backup, and does not block the archive", async () => {
  const fixture = new BackupFixture();
  const server = await fixture.server("/data", 2);
  await fixture.backUp(runningOrigin(fixture, "/data", server));
  await server.create(20);
  const log = await fixture.disk.open("/data/version-2/log.100000001", "update");
  await log.write(Uint8Array.of(1, 2, 3), 1000);
  await assert.rejects(fixture.backUp(runningOrigin(fixture, "/data", server)), DamagedDataError);
  server.storage.rollLog();
  await server.storage.takeSnapshot(server.tree.snapshotSource());
  await server.create(2);
  assert.equal((await fixture.backUp(runningOrigin(fixture, "/data", server))).isNew, true);
  await fixture.assertRestores(server);
});

for (const [name, clusterId, restored, warning] of [
  ["with a cluster ID", CLUSTER_A, 0x100000009, /^Using \S+T000001Z: it has later transactions than \S+T000002Z/],
  // The last server may have been rolled back, so the higher zxid does not show which backup is later.
  ["without a cluster ID", undefined, 0x100000004, /^The older backup \S+T000001Z has later transactions/],
] as const) {
  test(`backups taken separately ${name} form one history, and a lagging member's backup does not displace a more recent one`, async () => {
    const fixture = new BackupFixture();
    for (const [at, nodes] of [2, 9, 4].entries()) {
      const server = await fixture.server(`/data${at}`, nodes, clusterId);
      const folder = new BackupFolder({ disk: fixture.disk, path: `/sent${at}`, key: null });
      await fixture.disk.makeDirectory(folder.path);
      const origin = runningOrigin(fixture, `/data${at}`, server);
      const { backup } = await takeBackup({
        folder,
        origin,
        isFull: true,
        nowMs: () => NOW_MS + at * 1000,
        onNotice() {},
      });
      await fixture.disk.makeDirectory(`/backups/${backup.name}`);
      for (const file of await fixture.disk.readDirectory(backup.path)) {
        await fixture.disk.rename(`${backup.path}/${file}`, `/backups/${backup.name}/${file}`);
      }
    }
    assert.deepEqual(await fixture.applyRetentionPolicy({ count: 1 }), ["20260102T000000Z"]);
    const { zxid, warnings } = await fixture.restore();
    assert.equal(zxid, restored);
    assert.match(warnings, warning);
  });
}

for (const [name, status] of [
  ["a running member", { committed: 0x100000009, latest: 0x100000009 }],
  ["a data directory", null],
] as const) {
  test(`a backup of ${name} continues the newest one of its history, even if that has no cluster ID`, async () => {
    const fixture = new BackupFixture();
    const member = await fixture.server("/member", 5, CLUSTER_A);
    await fixture.backUp("/member");
    await fixture.server("/unconfirmed", 5);
    const newest = await fixture.backUp("/unconfirmed", { isFull: true });
    await member.create(4);
    const { backup } = await fixture.backUp("/member", { status });
    await fixture.assertRestores(member);
    assert.deepEqual([backup.name, backup.manifest.clusterId], [newest.backup.name, CLUSTER_A]);
  });
}

test("a zxid is restored exactly, or not at all", async () => {
  const fixture = new BackupFixture();
  const server = await fixture.server("/data", 12);
  await enterEpoch(server, 2);
  await server.create(3);
  const { backup } = await fixture.backUp("/data");
  for (const zxid of [0x1, 0x100000000, 0x100000018, 0x200000000, 0x200000004]) {
    await assert.rejects(fixture.restore({ zxid }), /No backup holds transaction/, zxidHex(zxid));
  }
  await assert.rejects(loadBackup(backup, 0x100000018), /has no transaction 0x100000018/);
  for (const [zxid, digest] of server.digests) assert.equal((await fixture.restore({ zxid })).digest, digest);
});

test("after a rollback, a zxid of the old history comes from the old backup", async () => {
  const fixture = new BackupFixture();
  const old = await fixture.server("/old", 30, CLUSTER_A);
  await fixture.backUp("/old");
  const restored = await fixture.server("/new", 12, CLUSTER_B);
  restored.nowMs = old.nowMs;
  await enterEpoch(restored, 1001);
  await restored.create(3);
  await fixture.backUp("/new");
  for (const zxid of [0x100000005, 0x100000018]) {
    assert.equal((await fixture.restore({ zxid })).digest, old.digests.get(zxid));
  }
  await fixture.assertRestores(restored);
  assert.match((await fixture.restore()).warnings, /several histories/);
});

test("a second restore of the same point does not displace the backup of the first", async () => {
  const fixture = new BackupFixture();
  for (const epoch of [1001, 2001]) {
    const server = await fixture.server(`/data${epoch}`, 5);
    const clusterId = { id: CLUSTER_B, isConfirmed: true, origin: { baseZxid: server.zxid, epoch }, epoch };
    await writeClusterId(fixture.disk, `/data${epoch}/version-2`, clusterId);
    await enterEpoch(server, epoch);
    await server.create(3);
    await fixture.backUp(`/data${epoch}`);
    await server.create(1);
    assert.equal((await fixture.backUp(`/data${epoch}`)).isNew, false);
  }
  assert.deepEqual(await fixture.applyRetentionPolicy({ count: 1 }), []);
});

test("clusters that share a folder are not chained, confused or displaced", async () => {
  const fixture = new BackupFixture();
  const a = await fixture.server("/a", 5, CLUSTER_A);
  await fixture.backUp("/a");
  const b = await fixture.server("/b", 5, CLUSTER_B);
  b.nowMs += 1;
  await b.create(3);
  assert.equal((await fixture.backUp("/b")).isNew, true, "its log has the transaction with which the backup of A ends");
  await a.create(4);
  assert.equal((await fixture.backUp("/a")).isNew, false);
  for (const point of [{ zxid: 0x100000007 }, { timeMs: START_MS + 7500 }]) {
    await assert.rejects(fixture.restore(point), /is ambiguous.*--backup NAME.*cluster b+\n.*cluster a+/s);
  }
  assert.equal((await fixture.restore({ zxid: 0x100000004 })).digest, a.digests.get(0x100000004));
  const [olderOfB] = await fixture.backups();
  await fixture.backUp("/b", { isFull: true });
  assert.deepEqual(await fixture.applyRetentionPolicy({ count: 1 }), [olderOfB?.name]);
  assert.deepEqual(await fixture.applyRetentionPolicy({ ms: DAY_MS }), []);
});

for (const [name, nodes, clusterId, refusal] of [
  ["an emptied server", 0, undefined, /has no znodes.*emptied/],
  ["an emptied server with a new cluster ID", 0, CLUSTER_B, /has no znodes.*emptied/],
  ["an emptied server that kept its cluster ID", 0, CLUSTER_A, /has no znodes.*emptied/],
  ["a lagging member", 4, CLUSTER_A, /is behind the backup .* ends at 0x100000004, the backup at 0x100000009/],
  ["a lagging member without a cluster ID", 4, undefined, /is behind the backup/],
] as const) {
  test(`${name} does not displace a good backup`, async () => {
    const fixture = new BackupFixture();
    // The backup starts before the first node exists, as an archive's does.
    const good = await fixture.server("/good", 0, CLUSTER_A);
    await fixture.backUp("/good");
    await good.create(9);
    await fixture.backUp("/good");
    await fixture.server("/other", nodes, clusterId);
    for (const isFull of [false, true]) await assert.rejects(fixture.backUp("/other", { isFull }), refusal);
    await fixture.applyRetentionPolicy({ count: 1 });
    await fixture.assertRestores(good);
  });
}

test("an emptied server is also refused if the backup has its first nodes only in its log", async () => {
  const fixture = new BackupFixture();
  await fixture.server("/good", 5);
  const { backup } = await fixture.backUp("/good");
  await backup.commit({ ...backup.manifest, landmarks: [] });
  const emptied = await SmallServer.start(fixture.disk, "/emptied");
  emptied.nowMs += DAY_MS;
  await emptied.create(9);
  await assert.rejects(fixture.backUp("/emptied"), /another ensemble/);
});

test("older backups are not deleted in favour of a damaged one", async () => {
  const fixture = new BackupFixture();
  await fixture.server("/data", 5);
  await fixture.backUp("/data");
  const { backup } = await fixture.backUp("/data", { isFull: true });
  await writeFileAtomically(fixture.disk, `${backup.path}/snapshot.0`, "damaged");
  await assert.rejects(fixture.applyRetentionPolicy({ count: 1 }), /snapshot.0 is damaged.*older backups were kept/);
  assert.equal((await fixture.backups()).length, 2);
});

for (const [name, status, coveredMs] of [
  ["a stopped member", null, START_MS + 10_000],
  ["a member that cannot reach its leader", { committed: 0x10000000a, latest: null }, START_MS + 10_000],
  ["a lagging member", { committed: 0x10000000a, latest: 0x10000006e }, START_MS + 10_000],
  ["a member that is in sync", { committed: 0x10000000a, latest: 0x10000000a }, NOW_MS],
] as const) {
  test(`the time that a backup covers: ${name}`, async () => {
    const fixture = new BackupFixture();
    await fixture.server("/data", 10);
    for (const isNew of [true, false]) {
      const result = await fixture.backUp("/data", { status });
      assert.deepEqual([result.isNew, result.isCurrent], [isNew, coveredMs === NOW_MS]);
      assert.ok(rangeOf(result.backup).includes(` to ${new Date(coveredMs).toISOString()}`), rangeOf(result.backup));
      assert.equal((await fixture.restore({ timeMs: coveredMs })).zxid, 0x10000000a);
      await assert.rejects(fixture.restore({ timeMs: coveredMs + 1 }), /No backup holds/);
    }
  });
}

for (const writes of [0, 2]) {
  test(`an uncommitted tail is restored with a warning, and not after its truncation: ${writes} later writes`, async () => {
    const fixture = new BackupFixture();
    const committed: Zxid = 0x100000005;
    await fixture.server("/before", 8, CLUSTER_A);
    await fixture.backUp("/before", { status: { committed, latest: null } });
    assert.match((await fixture.restore()).warnings, /after 0x100000005 were not known to be committed/);
    assert.equal((await fixture.restore({ zxid: committed })).warnings, "");

    const truncated = await fixture.server("/after", 5, CLUSTER_A);
    truncated.nowMs += 60_000;
    await enterEpoch(truncated, 2);
    await truncated.create(writes);
    await fixture.backUp("/after", { status: { committed: truncated.tree.lastProcessedZxid, latest: 0 } });
    await fixture.assertRestores(truncated);
    const tail = fixture.restore({ zxid: 0x100000007 });
    // The truncation is proven only once the backup has a transaction of the next epoch.
    if (writes === 0) assert.match((await tail).warnings, /not known to be committed/);
    else await assert.rejects(tail, /0x100000007 was never committed.*--backup/);
    assert.equal((await fixture.restore({ timeMs: START_MS + 7500 })).zxid, committed);
  });
}

test("a member under repair is not backed up", async () => {
  const fixture = new BackupFixture();
  const server = await fixture.server("/data", 5);
  await fixture.backUp("/data");
  await server.create(3);
  await writeFileAtomically(fixture.disk, "/data/version-2/repair", "any");
  for (const isFull of [false, true])
    await assert.rejects(fixture.backUp("/data", { isFull }), /has not finished copying it from a leader/);
  assert.equal((await fixture.restore()).zxid, 0x100000005);
});

const isMarked = (backup: Backup) => /digest alarm/.test(rangeOf(backup));

for (const [name, content, isInLog] of [
  ["a mismatch in the log", "state=mismatch\nzxid=0x100000006\n", true],
  ["a mismatch that was purged", "state=mismatch\nzxid=0x7\n", false],
  ["a possible gap", "state=mismatch\nzxid=0x100000006\ncause=gap\n", true],
  ["an unknown reason", "state=", false],
] as const) {
  for (const isFull of [false, true]) {
    test(`${isFull ? "full" : "incremental"} backups under an alarm for ${name} are marked, and keep the last unmarked one`, async () => {
      const fixture = new BackupFixture();
      const marks = async () => (await fixture.backups()).map(isMarked);
      const server = await fixture.server("/data", 5);
      await fixture.backUp("/data");
      await fixture.backUp("/data", { isFull: true });
      await (isInLog ? logWrongDigest(server) : server.create(1));
      server.storage.rollLog();
      await writeFileAtomically(fixture.disk, `/data/version-2/${DIGEST_ALARM_FILE}`, content);
      await fixture.backUp("/data", { isFull });
      await server.create(2);
      assert.equal((await fixture.backUp("/data", { isFull })).isNew, isFull);
      await fixture.applyRetentionPolicy(isFull ? { count: 1 } : { ms: 1 });
      assert.deepEqual(await marks(), [true, false]);
      await fixture.assertRestores(server);
      assert.match((await fixture.restore({ zxid: 0x100000006 })).warnings, /digest alarm/);
      assert.doesNotMatch((await fixture.restore({ zxid: 0x100000005 })).warnings, /digest alarm/);

      await acceptTree(fixture, server);
      await writeDigestAlarm(fixture.disk, "/data/version-2", null);
      await fixture.backUp("/data", { isFull });
      assert.deepEqual(await marks(), [false, true, false]);
      await fixture.applyRetentionPolicy({ count: 1 });
      assert.deepEqual(await marks(), [false]);
    });
  }
}

test("an alarm that opens during a run of the archive, and is not on disk yet, starts a marked backup", async () => {
  const fixture = new BackupFixture();
  const source = await fixture.server("/data", 5);
  await fixture.backUp("/data");
  await logWrongDigest(source);
  let digestAlarm = "closed";
  const latestCommitted = async () => {
    digestAlarm = "mismatch";
    return source.zxid;
  };
  const server = { latestCommitted, tree: source.tree };
  const status = () => ({ server, digestAlarm, serverState: "follower", lastSafe: source.zxid });
  await fixture.backUp(originOfServer(fixture.disk, { dataDir: "/data" }, status) ?? assert.fail());
  assert.deepEqual((await fixture.backups()).map(isMarked), [true, false]);
  await fixture.assertRestores(source);
});

test("the archive fails if the log ends before a committed transaction", async () => {
  const fixture = new BackupFixture();
  await fixture.server("/short", 5);
  const origin = runningOrigin(fixture, "/short", await fixture.server("/complete", 9));
  await assert.rejects(fixture.backUp(origin), /log ends at 0x100000005, but the server had reached 0x100000009/);
});

test("the default restore uses a newer history with later transactions, even if the clock was set back", async () => {
  const fixture = new BackupFixture();
  const old = await fixture.server("/old", 5, CLUSTER_A);
  old.nowMs += DAY_MS / 2;
  await old.create(1);
  await fixture.backUp("/old");
  const renewed = await fixture.server("/new", 8, CLUSTER_B);
  await fixture.backUp("/new");
  await fixture.assertRestores(renewed);
});

/** Logs a correct transaction with a wrong digest, as Apache sometimes does. */
async function logWrongDigest(server: SmallServer): Promise<void> {
  server.tree.nodes.treeDigest.add(1);
  await server.create(1);
  server.tree.nodes.treeDigest.subtract(1);
  server.digests.set(server.zxid, server.tree.digest());
}

/** Records that the server's alarm was closed with its present tree. */
function acceptTree({ disk }: BackupFixture, { zxid, tree }: SmallServer): Promise<void> {
  const text = `zxid=0x${zxidHex(zxid)}\ndigest=0x${BigInt.asUintN(64, tree.digest()).toString(16)}\n`;
  return writeFileAtomically(disk, "/data/version-2/digestAccepted", text);
}

/** What happens between a wrong digest and the next transaction, whose digest matches. */
const afterWrongDigest: readonly [
  about: string,
  step: (fixture: BackupFixture, server: SmallServer) => unknown,
  isBackedUp: boolean,
][] = [
  ["a match in the same log file", () => {}, true],
  ["a match in the next log file", (_, { storage }) => storage.rollLog(), false],
  ["a match in the next epoch", (_, server) => enterEpoch(server, 2), false],
  ["a closed alarm", (fixture, server) => acceptTree(fixture, server).then(() => enterEpoch(server, 2)), true],
  [
    "a closed alarm for another tree",
    async (fixture, server) => {
      server.tree.nodes.treeDigest.add(2);
      await acceptTree(fixture, server);
      server.tree.nodes.treeDigest.subtract(2);
      await enterEpoch(server, 2);
    },
    false,
  ],
];

for (const [description, step, isBackedUp] of afterWrongDigest) {
  for (const kind of ["a full", "an incremental"]) {
    test(`${kind} backup of a wrong digest and ${description} ${isBackedUp ? "restores every point" : "fails"}`, async () => {
      const fixture = new BackupFixture();
      const server = await fixture.server("/data", 3);
      if (kind === "an incremental") await fixture.backUp("/data");
      await logWrongDigest(server);
      await step(fixture, server);
      await server.create(2);
      if (!isBackedUp) {
        await assert.rejects(fixture.backUp("/data"), /could not be restored.*digest mismatch.*0x100000004/);
        if (kind === "an incremental") assert.equal((await fixture.restore()).zxid, 0x100000003);
        else assert.deepEqual(await fixture.backups(), []);
        await server.storage.takeSnapshot(server.tree.snapshotSource());
      }
      await fixture.backUp("/data");
      await fixture.assertRestores(server);
      if (!isBackedUp) return;
      for (const [zxid, digest] of server.digests) assert.equal((await fixture.restore({ zxid })).digest, digest);
    });
  }
}
