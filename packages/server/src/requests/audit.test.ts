// The content and destination of the audit log. `npm run interop -- --only audit` checks that its format matches Apache
// ZooKeeper's.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import type { MemoryDisk } from "@vivarium/core/runtime";
import { auth, closeSession, create, exists, getData, remove, setData } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const readBytes = async (disk: MemoryDisk, path: string): Promise<Uint8Array> => {
  const file = await disk.open(path, "read");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0);
  await file.close();
  return bytes;
};

const read = async (disk: MemoryDisk, path: string): Promise<string> =>
  Buffer.from(await readBytes(disk, path)).toString();

test("each write is logged with its client's identities, and reads are not logged", async () => {
  const bed = await TestBed.start({ "audit.enable": true, "audit.file": "/audit.log", "audit.format": "json" });
  const client = await bed.client();
  await client.call(auth("digest", "bob:secret"));
  await client.call(create("/a", { mode: CreateMode.EPHEMERAL_SEQUENTIAL }));
  await client.call(exists("/a"));
  await client.call(getData("/a"));
  await client.call(setData("/b", "x"));
  await client.call(closeSession);
  await bed.stop();
  const session = `0x${client.connectResponse?.sessionId.toString(16)}`;
  const text = await bed.clock.runUntil(read(bed.disk, "/audit.log"));
  const events = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, string>);
  const caller = { session, user: "10.0.0.9,bob", ip: "10.0.0.9" };
  const [{ user } = {}] = events;
  assert.deepEqual(
    events.map(({ time, ...event }) => event),
    [
      { user, operation: "serverStart", result: "success" },
      { ...caller, operation: "create", znode: "/a0000000000", znode_type: "ephemeral_sequential", result: "success" },
      { ...caller, operation: "setData", znode: "/b", result: "failure" },
      {
        session,
        user,
        operation: "ephemeralZNodeDeletionOnSessionCloseOrExpire",
        znode: "/a0000000000",
        result: "success",
      },
      { user, operation: "serverStop", result: "invoked" },
    ],
  );
  assert.doesNotMatch(text, /secret/);
});

test("a write is logged even if its client disconnects before the reply", async () => {
  const bed = await TestBed.start({ "audit.enable": true });
  const client = await bed.client();
  client.send(create("/a"));
  client.connection.end();
  await bed.settle();
  await (await bed.client()).call(remove("/a"));
  const audited = bed.logs.records
    .filter(({ message }) => message === "audit")
    .map(({ fields }) => fields["operation"]);
  assert.deepEqual(audited, ["serverStart", "create", "delete"]);
  await bed.stop();
});

test("restoring a snapshot keeps the audit log and duplicates no entry", async () => {
  const bed = await TestBed.start({ "audit.enable": true, "audit.file": "/audit.log", "audit.format": "json" });
  const { clock, disk, running } = bed;
  const snapshot = await clock.runUntil(running.status().takeSnapshot());
  await (await bed.client()).call(create("/before"));
  const bytes = await clock.runUntil(readBytes(disk, snapshot?.path ?? ""));
  await clock.runUntil(running.restore?.(ReadableStream.from([bytes])) ?? Promise.reject());
  await (await bed.client()).call(create("/after"));
  await bed.stop();
  const text = await clock.runUntil(read(disk, "/audit.log"));
  const events = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, string>);
  assert.deepEqual(
    events.map(({ operation, znode = "" }) => operation + znode),
    ["serverStart", "create/before", "create/after", "serverStop"],
  );
});
