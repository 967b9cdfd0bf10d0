import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { logCommand } from "./log-command.ts";
import { snapshotCommand } from "./snapshot-command.ts";

const data = fileURLToPath(new URL("../../../../server/src/storage/testdata/apache-3.9.5/rolled", import.meta.url));

for (const [words, wanted] of [
  ["dump --path /all/", /^2 .*is no path/],
  ["history all", /^2 .*is no path/],
  ["dump --op setdata", /^2 .*write create, setData/],
  ["diff /all --from 0x15 --to 0x6", /^2 .*lies after 0x6/],
  ["dump --op create --to 0x6", /^0 .* create .*\n.* create .*\n.* create2 .*\n$/],
] as const) {
  test(`log ${words} does not look as if nothing had happened`, async () => {
    const terminal = new FakeTerminal();
    const code = await logCommand({ words: [...words.split(" "), data], terminal });
    assert.match(`${code} ${terminal.printed}${terminal.complaints}`, wanted);
  });
}

test("a node that a snapshot does not have is no empty tree", async () => {
  for (const tool of ["tree", "export", "summary"]) {
    const terminal = new FakeTerminal();
    const code = await snapshotCommand({ words: [tool, data, "--path", "/none"], terminal });
    assert.match(`${code} ${terminal.complaints}`, /^2 .*has no .none/, tool);
  }
});
