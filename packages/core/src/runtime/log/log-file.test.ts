import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { openLogFile } from "./log-file.ts";

test("a full log file is rotated, the oldest is deleted, and lines go to the fallback if the disk fails", () => {
  const folder = createTempDirectory();
  const fallbackLines: string[] = [];
  const write = openLogFile({
    path: join(folder, "log"),
    maxBytes: 4,
    maxFiles: 2,
    fallback: (line) => fallbackLines.push(line),
  });
  for (const letter of "abcdefg") write(`${letter}\n`);
  const files = readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "utf8")]);
  rmSync(folder, { recursive: true });
  assert.deepEqual(Object.fromEntries(files), { log: "g\n", "log.1": "e\nf\n", "log.2": "c\nd\n" });
  write("h\n");
  assert.deepEqual(fallbackLines, ["h\n"]);
});
