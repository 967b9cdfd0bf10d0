import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { constants, openSync, readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { DiskCheck } from "./disk-check.ts";

test("a hanging disk is reported, and repeated checks block only one thread", {
  ...needsPosix("a FIFO"),
  timeout: 30_000,
}, async (t) => {
  const directory = createTempDirectory();
  const check = new DiskCheck(
    directory,
    { stall: undefined, delay: undefined, limitMs: 5, track: (_path, work) => work },
    -1,
  );
  // Opening a FIFO for writing blocks until it has a reader.
  const pipe = join(directory, `.probe-${process.pid}`);
  execFileSync("mkfifo", [pipe]);
  t.after(() => {
    openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  });
  for (let attempt = 0; attempt < 8; attempt++) assert.match((await check.problem()) ?? "", /did not complete within/);
  assert.deepEqual(await readdir(directory), readdirSync(directory), "the thread pool is still usable");
});
