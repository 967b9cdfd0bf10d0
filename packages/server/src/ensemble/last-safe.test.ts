/**
 * Tests `lastSafe`, the last zxid that is both applied and on disk. Backups rely on it, so it must never include a
 * transaction that is applied but not yet flushed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

const cases = [
  { after: "a restart", missedWrites: 0, isSnap: false },
  { after: "a DIFF sync", missedWrites: 5, isSnap: false },
  { after: "a SNAP sync", missedWrites: 600, isSnap: true },
];

for (const { after, missedWrites, isSnap } of cases) {
  test(`after ${after}, lastSafe does not advance until the next write is flushed to the log`, async () => {
    const ensemble = await Ensemble.start({ settings: { snapshotSizeFactor: -1 } });
    const [member] = ensemble.followers;
    assert.ok(member);
    const client = await ensemble.client(ensemble.leader);
    assert.equal(await client.outcome(create("/first")), "OK");
    await ensemble.assertConverged();
    await member.stop();
    for (let i = 0; i < missedWrites; i++) assert.equal(await client.outcome(create(`/missed${i}`)), "OK");
    await member.start();
    const recovered = member.tree;
    await ensemble.waitUntilServing();
    assert.equal(member.tree !== recovered, isSnap);
    const synced = ensemble.leader.tree.lastProcessedZxid;
    assert.equal(member.peer.status().lastSafe, synced);

    member.disk.syncDelayMs = 300;
    assert.equal(await client.outcome(create("/unflushed")), "OK");
    await ensemble.until("the member applies the write", () => member.tree.lastProcessedZxid > synced);
    assert.equal(member.peer.status().lastSafe, synced);

    member.disk.syncDelayMs = 0;
    await ensemble.until("the member flushes the write", () => member.peer.status().lastSafe === synced + 1);
    await ensemble.end();
  });
}
