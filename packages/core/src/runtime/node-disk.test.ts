import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory, needsLinux, needsPosix } from "@vivarium/test-support";
import { NodeDisk } from "./index.ts";

for (const [platform, expected, title] of [
  ["darwin", ["write", "fdatasync"], "calls fdatasync, because O_DSYNC does not flush the drive's cache"],
  ["linux", ["write with O_DSYNC"], "is one write with O_DSYNC"],
] as const) {
  test(`a durable write on ${platform} ${title}`, needsPosix("O_DSYNC"), async (t) => {
    const directory = createTempDirectory();
    const file = await new NodeDisk({ platform }).open(join(directory, "log"), "create");
    const opens = t.mock.method(fs, "open");
    const calls: string[] = [];
    const usesDsync = () => opens.mock.calls.some((call) => Number(call.arguments[1]) & fs.constants.O_DSYNC);
    for (const name of ["write", "fdatasync"] as const) {
      const original = fs[name];
      t.mock.method(fs, name, (...args: unknown[]) => {
        calls.push(usesDsync() ? `${name} with O_DSYNC` : name);
        Reflect.apply(original, fs, args);
      });
    }
    await file.writeDurably(Uint8Array.of(1, 2, 3), 0);
    t.mock.restoreAll();
    await file.close();
    assert.deepEqual(calls, expected);
    assert.deepEqual([...fs.readFileSync(file.path)], [1, 2, 3]);
  });
}

test("a directory that its file system cannot sync is not an error", needsLinux("/proc"), async () => {
  // fsync on procfs fails with EINVAL.
  await new NodeDisk().syncDirectory("/proc");
  await assert.rejects(new NodeDisk().syncDirectory("/proc/missing"), { code: "ENOENT" });
});
