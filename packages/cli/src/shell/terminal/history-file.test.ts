import assert from "node:assert/strict";
import { stat } from "node:fs/promises";
import { join } from "node:path";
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
