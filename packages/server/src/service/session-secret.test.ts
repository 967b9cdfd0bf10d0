import assert from "node:assert/strict";
import { test } from "node:test";
import { MAX_COUNTER, sessionPassword, zxidEpoch } from "@vivarium/core/protocol";
import type { HandshakeOptions } from "@vivarium/test-support";
import { readSmallFile, writeFileAtomically } from "../storage/index.ts";
import { type Settings, TestBed } from "./testing/test-bed.ts";

const SECRET_FILE = "/data/version-2/sessionSecret";
/** Behaves as Apache ZooKeeper does. */
const WITHOUT_SECRET = { "session.generateSecret": false };

/** @returns the session with the password that the server has now issued; undefined if it was refused */
async function resume(bed: TestBed, session: HandshakeOptions | undefined): Promise<HandshakeOptions | undefined> {
  assert.ok(session !== undefined, "the session was already lost in an earlier step");
  const client = await bed.connect();
  return (await client.handshake(session))?.sessionId ? client.session : undefined;
}

async function canTakeOver(bed: TestBed): Promise<boolean> {
  const { sessionId } = (await bed.client()).session;
  return (await resume(bed, { sessionId, passwd: sessionPassword(sessionId) })) !== undefined;
}

/** @returns whether the server warned of predictable passwords */
async function restart(bed: TestBed, settings: Settings): Promise<boolean> {
  await bed.stop();
  bed.settings = settings;
  const before = bed.logged("warn").length;
  await bed.start();
  return bed.logged("warn").slice(before).join().includes("session passwords are predictable");
}

test("a new server refuses computed passwords, and keeps its secret across a power failure", async () => {
  const bed = await TestBed.start();
  assert.equal(await canTakeOver(bed), false);
  const { session } = await bed.client();
  bed.powerFailure();
  await bed.clock.run(60_000);
  await bed.start();
  assert.ok(await resume(bed, session));
  await bed.client();
  assert.equal(await restart(bed, {}), false);
  assert.equal(await canTakeOver(bed), false);
  assert.deepEqual(
    bed.logged("warn").filter((line) => line.includes("predictable")),
    [],
  );
  await bed.stop();
});

test("existing data keeps its sessions with a warning, and migrates to secret passwords without losing one", async () => {
  const bed = await TestBed.start(WITHOUT_SECRET);
  let session: HandshakeOptions | undefined = (await bed.client()).session;
  for (const [settings, isPredictable] of [
    [{}, true],
    [{ "session.passwords": "both" }, true],
    [{}, false],
  ] as const) {
    assert.equal(await restart(bed, settings), isPredictable);
    session = await resume(bed, session);
    assert.ok(session);
    assert.equal(await canTakeOver(bed), isPredictable);
  }
  await bed.stop();
});

test("session.passwords=computed gives existing sessions passwords that Apache accepts", async () => {
  const bed = await TestBed.start();
  const { session } = await bed.client();
  await restart(bed, { "session.passwords": "computed" });
  assert.deepEqual((await resume(bed, session))?.passwd, sessionPassword(session.sessionId));
  await bed.stop();
});

test("sessions opened by a server without the secret stay valid when the secret is restored", async () => {
  const bed = await TestBed.start();
  await bed.client();
  await bed.stop();
  const stored = await bed.clock.runUntil(readSmallFile(bed.disk, SECRET_FILE));
  await bed.clock.runUntil(bed.disk.unlink(SECRET_FILE));
  await bed.clock.run(5000);
  await bed.start();
  const { session } = await bed.client();
  await bed.clock.runUntil(writeFileAtomically(bed.disk, SECRET_FILE, stored ?? ""));
  for (let round = 0; round < 2; round++) {
    assert.equal(await restart(bed, {}), true);
    assert.ok(await resume(bed, session));
  }
  await bed.stop();
});

test("the secret stays in use when the zxid of a standalone server overflows into the next epoch", async () => {
  const bed = await TestBed.start();
  bed.server.tree.lastProcessedZxid = MAX_COUNTER;
  await bed.clock.runUntil(bed.running.status().takeSnapshot());
  await bed.restart();
  await bed.client();
  assert.equal(zxidEpoch(bed.server.tree.lastProcessedZxid), 1);
  assert.equal(await restart(bed, {}), false);
  assert.equal(await canTakeOver(bed), false);
  await bed.stop();
});
