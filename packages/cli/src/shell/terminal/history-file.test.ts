import assert from "node:assert/strict";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { HistoryFile } from "./history-file.ts";

test("history is read newest first, from a file that only its owner can access", async () => {
  const stateDir = createTempDirectory();
  const environment = { XDG_STATE_HOME: stateDir };
  const history = new HistoryFile(environment);
  const lines = Array.from({ length: 50 }, (_, at) => `get /${at}`);
  for (const line of lines) history.add(line);
  await history.written;
  assert.deepEqual(await new HistoryFile(environment).read(), lines.reverse());
  assert.equal((await stat(join(stateDir, "vivarium", "shell-history"))).mode & 0o777, 0o600);
});
