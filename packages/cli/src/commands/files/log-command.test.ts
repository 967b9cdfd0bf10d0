import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";

const logCommand = cliCommand("log");
const snapshotCommand = cliCommand("snapshot");

const data = join(import.meta.dirname, "../../../../server/src/storage/testdata/apache-3.9.5/rolled");

for (const [args, expected] of [
  ["dump --path /all/", /^2 .*is not a valid path/],
  ["history all", /^2 .*is not a valid path/],
  ["dump --op setdata", /^2 .*expected an operation such as create, setData/],
  ["diff /all --from 0x15 --to 0x6", /^2 .*is after the end point 0x6/],
  ["dump --op create --to 0x6", /^0 .* create .*\n.* create .*\n.* create2 .*\n$/],
  ["dump --from 1w", /^2 .*or an age such as/],
] as const) {
  test(`log ${args} does not silently print an empty result`, async () => {
    const terminal = new FakeTerminal();
    const code = await logCommand({ args: [...args.split(" "), data], terminal });
    assert.match(`${code} ${terminal.printed}${terminal.errors}`, expected);
  });
}

for (const [args, expected] of [
  ["--path /all/m/two", /^[^[]* multi \[create2 .all.m.two "2"; setData .all.m.two "22" version 1\]\n$/],
  ["--path /all/m/eph --op multi --json", /"txns":\[\{"op":"create","path":".all.m.eph"[^{]*\}\]/],
  ["--path /all/m/never", / multi \[create .all.m.never ""; error BADVERSION\]\n$/],
  ["--path /all/m/two --op delete", /^$/],
  ["--path /all/short-lived --op closeSession", / closeSession .all.short-lived\n$/],
] as const) {
  test(`log dump ${args} prints only the operations on that path`, async () => {
    const terminal = new FakeTerminal();
    assert.equal(await logCommand({ args: ["dump", ...args.split(" "), data], terminal }), 0);
    assert.match(terminal.printed, expected);
  });
}

test("a path that is missing from a snapshot is an error, not an empty tree", async () => {
  for (const tool of ["tree", "export", "summary"]) {
    const terminal = new FakeTerminal();
    const code = await snapshotCommand({ args: [tool, data, "--path", "/none"], terminal });
    assert.match(`${code} ${terminal.errors}`, /^2 .*does not contain .none/s, tool);
  }
});
