import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs, VirtualClock } from "@vivarium/core/runtime";
import { BackupStoreError } from "./backup-error.ts";
import {
  Archive,
  type ArchiveOptions,
  BackupFolder,
  endOf,
  findRestorePoint,
  loadBackup,
  originOf,
  originOfServer,
} from "./index.ts";
import { newDisk, SmallServer, START_MS } from "./testing/small-server.ts";

const HOUR_MS = 60 * 60 * 1000;

/** Starts a server whose archive runs once per second of a virtual clock. */
async function startArchive(options: Partial<ArchiveOptions> = {}) {
  const disk = newDisk();
  const server = await SmallServer.start(disk);
  const clock = new VirtualClock({ wallMs: START_MS });
  const { logger, records } = collectLogs();
  const folder = new BackupFolder({ disk, path: "/archive", key: null });
  let onRunFinished = () => {};
  const archive = new Archive({
    clock,
    logger,
    intervalMs: 1000,
    renewalMs: HOUR_MS,
    retention: { count: 2 },
    openFolder: async () => folder,
    origin: () => originOf(disk, { dataDir: "/data" }),
    onArchived: () => onRunFinished(),
    onFailure: () => onRunFinished(),
    ...options,
  });
  return {
    disk,
    server,
    clock,
    records,
    archive,
    /** Triggers the next run and waits for it to finish. */
    run: () =>
      new Promise<void>((resolve) => {
        onRunFinished = resolve;
        clock.advance(1000);
      }),
    backups: () => folder.backups((problem) => assert.fail(problem)),
  };
}

test("each run archives the new writes, and every point in time can be restored", async () => {
  const { server, archive, run, backups, clock } = await startArchive();
  for (let i = 0; i < 4; i++) {
    await server.create(3);
    await run();
    assert.equal(endOf((await backups())[0]?.manifest ?? assert.fail()), server.zxid);
  }
  // An idle server's backup is continued. A newer snapshot starts a new backup, and the third backup evicts the first.
  for (let i = 0; i < 3; i++) {
    clock.jumpWall(HOUR_MS);
    await run();
    assert.equal((await backups()).length, Math.min(2, 1 + i));
    await server.storage.takeSnapshot(server.tree.snapshotSource());
    await server.create(2);
  }
  await run();
  for (const zxid of [server.zxid, server.zxid - 2]) {
    const { backup, through } = await findRestorePoint(await backups(), { zxid });
    assert.equal((await loadBackup(backup, through)).tree.digest(), server.digests.get(zxid));
  }
  await archive.close();
});

test("the archive can be restored after it copies a wrong digest that the server has never checked", async () => {
  const bed = await startArchive({
    origin: () =>
      originOfServer(bed.disk, { dataDir: "/data" }, () => ({
        server: { latestCommitted: async () => bed.server.zxid, tree: bed.server.tree },
        serverState: "standalone",
        lastSafe: bed.server.zxid,
      })),
  });
  const { server } = bed;
  await server.create(2);
  await bed.run();
  // Apache ZooKeeper logs the last transaction of a file, and this server starts from the snapshot that follows it.
  server.wrongDigests.add(server.zxid + 1);
  await server.create(1);
  await server.storage.takeSnapshot(server.tree.snapshotSource());
  await server.create(2);
  await bed.run();
  const [backup = assert.fail(), ...others] = await bed.backups();
  assert.equal(others.length, 0);
  assert.equal((await loadBackup(backup, server.zxid)).tree.digest(), server.tree.digest());
  await bed.archive.close();
});

test("an unavailable folder is retried, and the failure is logged once", async () => {
  let isMounted = false;
  const bed = await startArchive({
    openFolder: async () => {
      if (!isMounted) throw new Error("nothing is mounted");
      return new BackupFolder({ disk: bed.disk, path: "/archive", key: null });
    },
  });
  await bed.server.create(3);
  for (let i = 0; i < 3; i++) await bed.run();
  assert.deepEqual(
    bed.records.map(({ message }) => message),
    ["archiving failed and will be retried: nothing is mounted"],
  );
  isMounted = true;
  await bed.run();
  assert.equal((await bed.backups()).length, 1);
  await bed.archive.close();
});

test("closing aborts a copy in progress and releases the folder", async () => {
  const { disk, server, archive, clock, backups } = await startArchive();
  await server.create(3);
  clock.advance(1000);
  await archive.close();
  assert.deepEqual(await backups(), []);
  const folder = new BackupFolder({ disk, path: "/archive", key: null });
  await (await folder.lock("the next one")).release();
  assert.deepEqual(await disk.readDirectory("/archive"), []);
});

test("a run that continues a backup reads only its manifest, once", async (t) => {
  const { disk, server, archive, run, backups, clock } = await startArchive({ retention: undefined });
  for (let i = 0; i < 3; i++) {
    await server.create(2);
    await server.storage.takeSnapshot(server.tree.snapshotSource());
    clock.jumpWall(HOUR_MS);
    await run();
  }
  assert.equal((await backups()).length, 3);
  const open = t.mock.method(disk, "open");
  await run();
  assert.equal(open.mock.calls.filter(({ arguments: [path] }) => path.endsWith("backup.json")).length, 1);
  await archive.close();
});

test("a store's error keeps its own advice, at whichever request of a restore it occurs", async () => {
  const { disk, server, archive, run, backups } = await startArchive();
  await server.create(2);
  await run();
  await archive.close();
  const backup = (await backups())[0] ?? assert.fail();
  const failure = new BackupStoreError("Cannot read s3://bucket", "Check the endpoint.");
  const open = disk.open.bind(disk);
  let requests = 0;
  let failingRequest = 0;
  disk.open = (...request) => (++requests === failingRequest ? Promise.reject(failure) : open(...request));
  await loadBackup(backup, server.zxid);
  for (failingRequest = requests; failingRequest > 0; failingRequest--) {
    requests = 0;
    await assert.rejects(loadBackup(backup, server.zxid), failure);
  }
});
