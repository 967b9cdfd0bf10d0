import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { AdminClient, BackupFolder, liveOrigin, takeBackup } from "./index.ts";
import { newDisk, SmallServer, START_MS } from "./testing/small-server.ts";

for (const [outcome, concurrentWrites] of [
  ["is backed up if it was written during writes", 2],
  ["is refused if it was written while idle", 0],
] as const) {
  test(`a snapshot from Apache's admin server that differs from its digest ${outcome}`, async (t) => {
    const disk = newDisk();
    const source = await SmallServer.start(disk);
    await source.create(5);
    source.tree.nodes.treeDigest.add(1);
    await source.storage.takeSnapshot(source.tree.snapshotSource());
    const snapshot = disk.contents().get(`/data/version-2/snapshot.${source.zxid.toString(16)}`) ?? assert.fail();
    const apache = createServer(({ url = "" }, response) => {
      response.setHeader("last_zxid", source.zxid - concurrentWrites);
      response.end(url.includes("snapshot") ? snapshot : '{"error":"Unknown command"}');
    }).listen(0, "127.0.0.1");
    t.after(() => apache.close());
    await once(apache, "listening");
    const { port } = apache.address() as AddressInfo;
    const origin = await liveOrigin(new AdminClient(`http://127.0.0.1:${port}`));
    t.after(() => origin.close());
    const folder = new BackupFolder({ disk, path: "/backups", key: null });
    await folder.lock("a test");
    const taken = takeBackup({ folder, origin, isFull: true, nowMs: () => START_MS, onNotice: () => {} });
    await (concurrentWrites === 0 ? assert.rejects(taken, /digest mismatch/) : assert.doesNotReject(taken));
  });
}
