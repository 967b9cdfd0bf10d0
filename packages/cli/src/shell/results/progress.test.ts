import assert from "node:assert/strict";
import { test } from "node:test";
import { Sink } from "../testing/typed.ts";
import { Progress } from "./progress.ts";

for (const [where, isTTY, isLineOpen, expected] of [
  ["a terminal, now and then", true, false, "|3,000 of 7,000 made …|6,000 of 7,000 made …|"],
  ["no pipe", false, false, ""],
  ["no line that is half written", true, true, ""],
] as const) {
  test(`progress goes to ${where}`, () => {
    const errors = Object.assign(new Sink(), { isTTY });
    let nowMs = 0;
    const progress = new Progress(errors, () => nowMs);
    progress.wipe({ isLineOpen });
    for (; nowMs < 700; nowMs++) progress.tell(nowMs * 10, "made", 7000);
    progress.wipe();
    assert.equal(errors.text.replaceAll("\r\x1b[K", "|"), expected);
  });
}
