import assert from "node:assert/strict";
import { test } from "node:test";
import { ProgressLine } from "./progress-line.ts";
import { FakeTerminal } from "./testing/fake-terminal.ts";

for (const [behaviour, isInteractive, isLineOpen, expected] of [
  ["is throttled on a TTY", true, false, "|3,000 of 7,000 made …|6,000 of 7,000 made …|"],
  ["is not written to a pipe", false, false, ""],
  ["does not overwrite an unfinished line", true, true, ""],
] as const) {
  test(`a progress counter ${behaviour}`, () => {
    const terminal = Object.assign(new FakeTerminal(), { isInteractive });
    const progress = new ProgressLine(terminal);
    progress.clear({ isLineOpen });
    for (; terminal.now < 700; terminal.now++) progress.count(terminal.now * 10, "made", 7000);
    progress.clear();
    assert.equal(terminal.errors.replaceAll("\r\x1b[K", "|"), expected);
  });
}
