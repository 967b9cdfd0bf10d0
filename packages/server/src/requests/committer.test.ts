import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import { ErrorCode, OpCode, TxnHeader } from "@vivarium/core/protocol";
import { trackStop } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const QUEUED = 100;

function queuedTxn(zxid: number) {
  const header = { clientId: 1n, cxid: zxid, zxid, time: 0, type: OpCode.error };
  const txn = { header, body: { type: OpCode.error, err: ErrorCode.NONODE }, digest: null };
  return { txn, entry: encode(TxnHeader, header), hints: undefined, connection: null, request: null };
}

/** Returns the committer of a server without time to spare, with transactions 1 to `QUEUED` added and not committed. */
async function start() {
  const bed = await TestBed.start();
  const { committer, tree } = bed.server;
  for (let zxid = 1; zxid <= QUEUED; zxid++) committer.add(queuedTxn(zxid));
  bed.slowDown(5);
  return { bed, committer, tree };
}

test("a batch that exceeds the time budget is continued in later turns, up to the last commit", async () => {
  const { bed, committer, tree } = await start();
  committer.commit(90);
  committer.applyCommitted();
  assert.ok(tree.lastProcessedZxid > 0 && tree.lastProcessedZxid < 90);
  await bed.clock.run(1);
  assert.equal(tree.lastProcessedZxid, 90);
  bed.kill();
});

test("a callback runs after the commits before it, and before those after it", async () => {
  const { bed, committer, tree } = await start();
  const seen: number[] = [];
  for (const zxid of [0, 3, 3, 40, 41]) {
    committer.commit(zxid);
    committer.whenApplied(() => seen.push(tree.lastProcessedZxid));
  }
  committer.commit(QUEUED);
  committer.applyCommitted();
  await bed.clock.run(1);
  assert.deepEqual(seen, [0, 3, 3, 40, 41]);
  bed.kill();
});

test("shrinkTo ignores the time budget, and leaves a part of the queue for later turns", async () => {
  const { bed, committer, tree } = await start();
  committer.commit(QUEUED);
  committer.shrinkTo(1000);
  assert.equal(committer.length, 3);
  await bed.clock.run(1);
  assert.equal(tree.lastProcessedZxid, QUEUED);
  bed.kill();
});

test("no transaction is applied and no callback runs after an internal error", async () => {
  const { bed, committer, tree } = await start();
  committer.onApplied = (zxid) => assert.notEqual(zxid, 2, "an internal error");
  committer.commit(QUEUED);
  assert.throws(() => committer.flush(), /an internal error/);
  committer.whenApplied(() => assert.fail("a callback ran"), 2);
  committer.flush();
  assert.equal(tree.lastProcessedZxid, 2);
  bed.kill();
});

test("a stopped committer applies nothing more", async () => {
  const { bed, committer, tree } = await start();
  committer.commit(QUEUED);
  committer.applyCommitted();
  const applied = tree.lastProcessedZxid;
  committer.stop();
  await bed.clock.run(1);
  committer.flush();
  assert.equal(tree.lastProcessedZxid, applied);
  bed.kill();
});

test("an assertion fails if the last commit goes back, or covers a transaction that is queued later", async () => {
  const { bed, committer } = await start();
  committer.commit(QUEUED + 1);
  assert.throws(() => committer.commit(QUEUED), /the last committed zxid never goes back/);
  assert.throws(() => committer.add(queuedTxn(QUEUED + 1)), /is queued before it is committed/);
  bed.kill();
});

test("an assertion stops a standalone server that has applied a transaction before its flush", async () => {
  const bed = await TestBed.start();
  const stopResult = trackStop(bed.running);
  bed.server.tree.apply(queuedTxn(1).txn);
  await (await bed.connect()).handshake({});
  await bed.clock.run(100);
  assert.match(`${stopResult.error}`, /applies a transaction only after its flush/);
  bed.kill();
});
