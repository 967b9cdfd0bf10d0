/**
 * An unexpected exception stops a standalone server but not its process. The `ensemble` module tests the same for
 * members.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError } from "@vivarium/core/base";
import { CreateMode } from "@vivarium/core/protocol";
import { create, exists, setData, sync, trackStop } from "@vivarium/test-support";
import { TestBed } from "./testing/test-bed.ts";

const SEQUENTIAL = { mode: CreateMode.PERSISTENT_SEQUENTIAL };

test("a standalone server stops on an unexpected exception and can be restarted", async () => {
  const bed = await TestBed.start();
  for (let clockReads = 1; clockReads < 500; clockReads = Math.ceil(clockReads * 1.7)) {
    const client = await bed.client();
    const end = trackStop(bed.running);
    bed.injectFault(clockReads);
    for (let i = 0; i < 1000 && end.error === undefined; i++) {
      if (!client.isClosed) client.sendBatch(create("/n-", SEQUENTIAL), exists("/"), setData("/", "x"));
      await bed.clock.run(10);
    }
    assert.ok(end.error instanceof InvariantError, `clock read ${clockReads}: ${end.error}`);
    assert.ok(client.isClosed);
    await bed.clock.runUntil(bed.running.stop().catch(() => {}));
    await bed.start();
  }
});

test("an exception during shutdown still settles the stopped promise", async () => {
  const ends = new Set<string>();
  for (let clockReads = 1; clockReads < 12; clockReads++) {
    const bed = await TestBed.start();
    const end = trackStop(bed.running);
    bed.injectFault(clockReads);
    await bed.clock.runUntil(bed.running.stop().catch(() => {}));
    await bed.settle();
    ends.add(end.error instanceof InvariantError ? "by the fault" : `${end.error}`);
  }
  assert.ok(ends.has("by the fault"));
  assert.ok(!ends.has("undefined"), "the stopped promise was never settled");
});

test("a write that waits behind a sync is not logged after an unexpected exception", async () => {
  const bed = await TestBed.start();
  const [client, other] = [await bed.client(), await bed.client()];
  const end = trackStop(bed.running);
  bed.disk.syncDelayMs = 100;
  client.sendBatch(create("/before"), sync("/"), create("/after"));
  await bed.clock.run(10);
  bed.injectFault(1);
  other.send(exists("/"));
  await bed.clock.run(1000);
  assert.ok(end.error instanceof InvariantError);
  await bed.clock.runUntil(bed.running.stop().catch(() => {}));
  bed.disk.syncDelayMs = 0;
  await bed.start();
  assert.equal(await (await bed.client()).outcome(exists("/after")), "NONODE");
});
