import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { apacheFormat, jsonFormat } from "./audit-event.ts";
import { RotatingFile } from "./rotating-file.ts";

async function read(disk: MemoryDisk, path: string): Promise<string> {
  const file = await disk.open(path, "read");
  const text = Buffer.alloc(await file.size());
  await file.read(text, 0);
  await file.close();
  return text.toString();
}

test("a line has Apache's format, and a user name cannot forge another line", () => {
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

test("a full file is rotated, the oldest is deleted, and reopening appends", async () => {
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
  test(`when ${operation} fails, one line is lost and the rotated files are kept`, async () => {
    const { clock, disk, lost, open } = await openFile({ maxBytes: 10, maxFiles: 2 });
    const file = await open();
    for (const [line, isRefused] of [["old 1111\n"], ["lost\n", true], ["new\n"], ["newer\n"]] as const) {
      disk.fault = (diskOperation) => (isRefused && diskOperation === operation ? "EMFILE" : null);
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
