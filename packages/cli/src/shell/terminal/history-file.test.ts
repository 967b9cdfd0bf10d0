import assert from "node:assert/strict";
import { link, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { HistoryFile } from "./history-file.ts";

test("history is read newest first", async () => {
  const environment = { XDG_STATE_HOME: createTempDirectory() };
  const history = new HistoryFile(environment);
  const lines = Array.from({ length: 50 }, (_, at) => `get /${at}`);
  for (const line of lines) history.add(line);
  await history.written;
  assert.deepEqual(await new HistoryFile(environment).read(), lines.reverse());
});

test("only its owner can access the history file", needsPosix("file modes"), async () => {
  const stateDir = createTempDirectory();
  const history = new HistoryFile({ XDG_STATE_HOME: stateDir });
  history.add("ls /");
  await history.written;
  assert.equal((await stat(join(stateDir, "vivarium", "shell-history"))).mode & 0o777, 0o600);
});

test("a long history is trimmed in a new file, so that a crash cannot truncate it", needsPosix("links"), async () => {
  const stateDir = createTempDirectory();
  const [file, oldFile] = [join(stateDir, "vivarium", "shell-history"), join(stateDir, "old")];
  const lines = Array.from({ length: 2001 }, (_, at) => `get /${at}\n`);
  await mkdir(dirname(file));
  await writeFile(file, lines.join(""), { mode: 0o600 });
  await link(file, oldFile);
  await new HistoryFile({ XDG_STATE_HOME: stateDir }).read();
  assert.equal(await readFile(file, "utf8"), lines.slice(-1000).join(""));
  assert.equal(await readFile(oldFile, "utf8"), lines.join(""));
  assert.equal((await stat(file)).mode & 0o777, 0o600);
});
