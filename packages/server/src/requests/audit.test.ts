// What the audit log says of whom, where it goes, and what becomes of it when the disk fails. That its lines are Apache's is
// shown by `npm run interop -- --only audit`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { auth, closeSession, create, exists, getData, remove, setData } from "@vivarium/probe";
import { CreateMode } from "@vivarium/protocol";
import { MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/runtime";
import { TestBed } from "../testing/test-bed.ts";
import { apacheFormat, jsonFormat } from "./audit-event.ts";
import { RotatingFile } from "./rotating-file.ts";

const readBytes = async (disk: MemoryDisk, path: string): Promise<Uint8Array> => {
  const file = await disk.open(path, "read");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0);
  await file.close();
  return bytes;
};

const read = async (disk: MemoryDisk, path: string): Promise<string> =>
  Buffer.from(await readBytes(disk, path)).toString();

test("each change is a line with its client's names; reads are none", async () => {
  const bed = await TestBed.start({ "audit.enable": true, "audit.file": "/audit.log", "audit.format": "json" });
  const client = await bed.client();
  await client.call(auth("digest", "bob:secret"));
  await client.call(create("/a", { mode: CreateMode.EPHEMERAL_SEQUENTIAL }));
  await client.call(exists("/a"));
  await client.call(getData("/a"));
  await client.call(setData("/b", "x"));
  await client.call(closeSession);
  await bed.stop();
  const session = `0x${client.greeting?.sessionId.toString(16)}`;
  const text = await bed.clock.runUntil(read(bed.disk, "/audit.log"));
  const events = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, string>);
  const who = { session, user: "10.0.0.9,bob", ip: "10.0.0.9" };
  const [{ user } = {}] = events;
  assert.deepEqual(
    events.map(({ time, ...event }) => event),
    [
      { user, operation: "serverStart", result: "success" },
      { ...who, operation: "create", znode: "/a0000000000", znode_type: "ephemeral_sequential", result: "success" },
      { ...who, operation: "setData", znode: "/b", result: "failure" },
      {
        ...{ session, user, operation: "ephemeralZNodeDeletionOnSessionCloseOrExpire" },
        ...{ znode: "/a0000000000", result: "success" },
      },
      { user, operation: "serverStop", result: "invoked" },
    ],
  );
  assert.doesNotMatch(text, /secret/);
});

test("a change is written down though its client has gone before the answer", async () => {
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

test("a snapshot that takes the place of all data leaves the audit log as it is, and nothing is said twice", async () => {
  const bed = await TestBed.start({ "audit.enable": true, "audit.file": "/audit.log", "audit.format": "json" });
  const { clock, disk, running } = bed;
  const snapshot = await clock.runUntil(running.facts().takeSnapshot());
  await (await bed.client()).call(create("/before"));
  const bytes = await clock.runUntil(readBytes(disk, snapshot?.path ?? ""));
  await clock.runUntil(running.restore?.(ReadableStream.from([bytes])) ?? Promise.reject());
  await (await bed.client()).call(create("/after"));
  await bed.stop();
  const text = await clock.runUntil(read(disk, "/audit.log"));
  const said = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, string>);
  assert.deepEqual(
    said.map(({ operation, znode = "" }) => operation + znode),
    ["serverStart", "create/before", "create/after", "serverStop"],
  );
});

test("a line is Apache's, and nobody forges another one by his name", () => {
  const event = {
    session: "0x1",
    user: "eve\nsession=0x2",
    operation: "create",
    znode: "/a",
    result: "failure",
  } as const;
  const at = new Date(2026, 11, 7, 8, 1, 2, 3).getTime();
  assert.equal(
    apacheFormat(event, at),
    "2026-12-07 08:01:02,003 ERROR o.a.z.a.Slf4jAuditLogger: session=0x1\tuser=eve\\u000asession=0x2\toperation=create\tznode=/a\tresult=failure\n",
  );
  assert.equal(jsonFormat(event, at).split("\n").length, 2);
});

async function openFile(limits: { maxBytes: number; maxFiles: number }) {
  const clock = new VirtualClock();
  const disk = new MemoryDisk({ clock, random: new SeededRandom(1) });
  const lost: number[] = [];
  const options = { disk, path: "/audit.log", ...limits, onLoss: (lines: number) => lost.push(lines) };
  const open = () => clock.runUntil(RotatingFile.open(options));
  return { clock, disk, lost, open };
}

test("a file that has grown is put aside, the oldest goes, and a new start goes on behind what is there", async () => {
  const { clock, disk, lost, open } = await openFile({ maxBytes: 10, maxFiles: 2 });
  for (const lines of [["1111\n", "2222\n"], ["3333\n"], ["4444\n", "5555\n"], ["66\n"], ["77\n"]]) {
    const file = await open();
    for (const line of lines) file.write(line);
    await clock.runUntil(file.close());
  }
  const contents = ["/audit.log", "/audit.log.1", "/audit.log.2"].map((path) => clock.runUntil(read(disk, path)));
  assert.deepEqual(await Promise.all(contents), ["66\n77\n", "4444\n5555\n", "3333\n"]);
  assert.equal(await clock.runUntil(disk.stat("/audit.log.3")), null);
  assert.deepEqual(lost, []);
});

for (const operation of ["rename", "open"]) {
  test(`when the disk refuses to ${operation}, one line is lost, and what was put aside stays where it is`, async () => {
    const { clock, disk, lost, open } = await openFile({ maxBytes: 10, maxFiles: 2 });
    const file = await open();
    for (const [line, isRefused] of [["old 1111\n"], ["lost\n", true], ["new\n"], ["newer\n"]] as const) {
      disk.fault = (asked) => (isRefused && asked === operation ? "EMFILE" : null);
      file.write(line);
      await clock.run(1);
    }
    await clock.runUntil(file.close());
    const contents = ["/audit.log", "/audit.log.1"].map((path) => clock.runUntil(read(disk, path)));
    assert.deepEqual(await Promise.all(contents), ["new\nnewer\n", "old 1111\n"]);
    assert.equal(await clock.runUntil(disk.stat("/audit.log.2")), null);
    assert.deepEqual(lost, [1]);
  });
}
