// Disk failures: the server reports the file and the fix, acknowledges nothing that is not durable, and stops.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskOperation } from "@vivarium/core/runtime";
import { create, exists, getData, pathPattern, summarizePackets } from "@vivarium/test-support";
import { type Settings, TestBed } from "./testing/test-bed.ts";

/** Fails one kind of operation on the files whose path matches. */
function injectDiskFault(bed: TestBed, operation: DiskOperation, path: RegExp, code: string): void {
  bed.disk.fault = (requested, file) => (requested === operation && path.test(file) ? code : null);
}

/** Waits for the server to fail, and returns the error. */
async function waitForFailure(bed: TestBed): Promise<Error & { file?: string; cause?: { code?: string } }> {
  const { stopped } = bed.running;
  return bed.clock.runUntil(
    stopped.then(
      () => assert.fail("the server stopped without an error"),
      (error) => error,
    ),
  );
}

interface Fault {
  name: string;
  operation: DiskOperation;
  path: RegExp;
  code: string;
  file: RegExp;
  advice: RegExp;
  settings?: Settings;
}

const LOG = pathPattern(/^\/data\/version-2\/log\./);

const faults: Fault[] = [
  { name: "the disk is full", operation: "write", path: LOG, code: "ENOSPC", file: LOG, advice: /Free some space/ },
  { name: "the quota is used up", operation: "write", path: LOG, code: "EDQUOT", file: LOG, advice: /quota/ },
  { name: "a write fails", operation: "write", path: LOG, code: "EIO", file: LOG, advice: /hardware error: check it/ },
  { name: "an fsync fails", operation: "datasync", path: LOG, code: "EIO", file: LOG, advice: /hardware error/ },
  {
    name: "the file system has become read-only",
    operation: "write",
    path: LOG,
    code: "EROFS",
    file: LOG,
    advice: /read-only/,
  },
  {
    name: "there is no space to preallocate the log",
    operation: "truncate",
    path: LOG,
    code: "ENOSPC",
    file: LOG,
    advice: /Free some space/,
    settings: { preAllocSize: 64 },
  },
];

for (const { name, operation, path, code, file, advice, settings } of faults) {
  test(`${name} (${code} at ${operation}): nothing is acknowledged, and one error names the file and the fix`, async () => {
    const bed = await TestBed.start({ snapCount: 1_000_000, ...settings });
    const [client, other] = [await bed.client(), await bed.client()];
    await client.call(create("/kept"));
    client.take();
    injectDiskFault(bed, operation, path, code);
    const firstZxid = bed.server.lastProcessedZxid + 1;
    for (let i = 0; i < 100; i++) client.send(create(`/lost${i}`, { data: "x".repeat(1000) }));
    const error = await waitForFailure(bed);
    await bed.settle();
    assert.equal(error.name, "StorageError");
    assert.equal(error.cause?.code, code);
    assert.match(error.file ?? "", file);
    assert.ok(error.message.includes(error.file ?? "?"), error.message);
    assert.match(error.message, advice);
    assert.equal(bed.logged("error").length, 1);
    assert.deepEqual([client.isClosed, other.isClosed], [true, true]);
    const acknowledged = client.take().filter((packet) => packet.kind === "reply" && packet.err === 0);

    bed.disk.fault = () => null;
    bed.powerFailure();
    await bed.start();
    const reconnectedClient = await bed.client();
    assert.equal(await reconnectedClient.outcome(exists("/kept")), "OK");
    for (let i = 0; i < acknowledged.length; i++)
      assert.equal(await reconnectedClient.outcome(exists(`/lost${i}`)), "OK");
    assert.ok(bed.server.lastProcessedZxid >= firstZxid - 1 + acknowledged.length);
    await bed.stop();
  });
}

test("a failed fsync is not retried, because lost pages would then appear durable", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  let syncs = 0;
  bed.disk.fault = (operation, path) => {
    if (operation !== "datasync" || !LOG.test(path)) return null;
    syncs++;
    return syncs === 1 ? "EIO" : null;
  };
  client.send(create("/a"));
  await bed.settle();
  client.send(create("/b"));
  await waitForFailure(bed);
  await bed.settle();
  assert.deepEqual(client.take(), []);
  assert.equal(syncs, 1);
});

for (const { operation, path } of [
  { operation: "write", path: /snapshot\..*\.tmp$/ },
  { operation: "datasync", path: /snapshot\..*\.tmp$/ },
  { operation: "rename", path: /snapshot\./ },
  { operation: "open", path: /snapshot\..*\.tmp$/ },
] as const) {
  test(`a snapshot that cannot be written (${operation}) stops the server, and acknowledged writes remain in the log`, async () => {
    const bed = await TestBed.start({ snapCount: 10 });
    const client = await bed.client();
    injectDiskFault(bed, operation, path, "ENOSPC");
    let acknowledged = 0;
    for (; acknowledged < 50 && !client.isClosed; acknowledged++) {
      client.send(create(`/n${acknowledged}`));
      await bed.settle();
      if (summarizePackets(client.take()).length === 0) break;
    }
    const error = await waitForFailure(bed);
    assert.match(
      error.message,
      pathPattern(/\/data\/version-2\/snapshot\.[0-9a-f]+: writing a snapshot failed.*Free some space/),
    );
    assert.ok(acknowledged > 3);
    bed.disk.fault = () => null;
    bed.powerFailure();
    await bed.start();
    const reconnectedClient = await bed.client();
    assert.equal(await reconnectedClient.outcome(exists(`/n${acknowledged - 1}`)), "OK");
    const temporaryFiles = (await bed.clock.runUntil(bed.disk.readDirectory("/data/version-2"))).filter((name) =>
      name.endsWith(".tmp"),
    );
    assert.deepEqual(temporaryFiles, [], "no partial snapshot remains");
    await bed.stop();
  });
}

test("reads continue while the disk is slow, and the slow fsync is logged with its file", async () => {
  const bed = await TestBed.start({ tickTime: 10_000 });
  const [writer, reader] = [await bed.client({ timeOut: 60_000 }), await bed.client({ timeOut: 60_000 })];
  bed.disk.syncDelayMs = 1500;
  writer.send(create("/a"));
  await bed.settle();
  for (let i = 0; i < 10; i++) {
    assert.equal(await reader.outcome(getData("/")), "OK");
    await bed.clock.run(100);
  }
  await bed.clock.run(1000);
  assert.deepEqual(summarizePackets(writer.take()), ["#1 OK"]);
  assert.match(bed.logged("warn").join("\n"), /log\.[0-9a-f]+ took 1500 ms/);
  bed.disk.syncDelayMs = 0;
  await bed.stop();
});

for (const { name, operation, path, code, message } of [
  {
    name: "a directory that cannot be created",
    operation: "makeDirectory",
    path: /./,
    code: "EACCES",
    message: pathPattern(/\/data\/version-2: creating/),
  },
  { name: "a read-only file system", operation: "makeDirectory", path: /./, code: "EROFS", message: /read-only/ },
  {
    name: "a directory that cannot be listed",
    operation: "readDirectory",
    path: /./,
    code: "EIO",
    message: /version-2/,
  },
  {
    name: "no space for the first snapshot",
    operation: "write",
    path: /snapshot/,
    code: "ENOSPC",
    message: /snapshot\.0: .*Free/,
  },
] as const) {
  test(`start: ${name} (${code}) fails with the path and the fix, and leaves nothing locked`, async () => {
    const bed = new TestBed();
    injectDiskFault(bed, operation, path, code);
    await assert.rejects(bed.start(), (error: Error) => error.name === "StorageError" && message.test(error.message));
    bed.disk.fault = () => null;
    await bed.start();
    await bed.stop();
  });
}

test("start: a data directory in use is refused without affecting the server that uses it", async () => {
  const bed = await TestBed.start();
  const { running } = bed;
  const client = await bed.client();
  bed.settings = { clientPort: 2182 };
  await assert.rejects(bed.start(), pathPattern(/\/data is in use by vivarium server, port 2181.*stop that process/));
  assert.equal(await client.outcome(create("/a")), "OK");
  await bed.clock.runUntil(running.stop());
});

test("start: a snapshot with a flipped bit is rejected", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  await client.call(create("/a"));
  await bed.stop();
  await damage(bed, /^snapshot/, 40);
  await assert.rejects(bed.start(), pathPattern(/\/data\/version-2\/snapshot\.0/));
});

test("start: a flipped bit in the middle of the log fails startup with the file name", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  for (let i = 0; i < 20; i++) await client.call(create(`/n${i}`, { data: "x".repeat(100) }));
  await bed.stop();
  await damage(bed, /^log/, 1000);
  await assert.rejects(bed.start(), pathPattern(/\/data\/version-2\/log\.[0-9a-f]+/));
});

async function damage(bed: TestBed, name: RegExp, at: number): Promise<void> {
  const names = await bed.clock.runUntil(bed.disk.readDirectory("/data/version-2"));
  const matchingNames = names.filter((fileName) => name.test(fileName)).sort();
  const flip = async (path: string): Promise<void> => {
    const file = await bed.disk.open(path, "update");
    const byte = new Uint8Array(1);
    await file.read(byte, at);
    await file.write(Uint8Array.of((byte[0] as number) ^ 0x10), at);
  };
  for (const fileName of matchingNames) await bed.clock.runUntil(flip(`/data/version-2/${fileName}`));
}
