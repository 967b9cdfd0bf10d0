import assert from "node:assert/strict";
import { test } from "node:test";
import { DETECTOR_KINDS } from "./choice.ts";
import { NEVER } from "./failure-detector.ts";
import { Vigil } from "./vigil.ts";

for (const kind of DETECTOR_KINDS) {
  test(`${kind}: a busy period does not make the normal gap between pings suspicious`, () => {
    const vigil = new Vigil({ kind, marginMs: 20 }, 100);
    for (let nowMs = 0; nowMs <= 5000; nowMs++) vigil.heard(nowMs);
    assert.equal(Math.round(vigil.deadlineMs), kind === "phi" ? 5126 : 5120);
  });
}

test("a detector takes effect after its warm-up, and remembers a pause for the length of its window", () => {
  const vigil = new Vigil({ kind: "histogram", marginMs: 20, warmUp: 3, window: 2 }, 100);
  const patience = [0, 100, 500, 600, 700].map((nowMs) => {
    vigil.heard(nowMs);
    return vigil.deadlineMs - nowMs;
  });
  assert.deepEqual(patience, [NEVER, NEVER, 420, 420, 120]);
});

test("a peer that only responds is timed from the first unanswered ping, however late that was sent", () => {
  const vigil = new Vigil({ kind: "fixed", marginMs: 20, warmUp: 1 }, 100);
  vigil.answered(0);
  assert.equal(vigil.deadlineMs, NEVER);
  vigil.asked(900);
  vigil.asked(910);
  assert.equal(vigil.deadlineMs, 920);
});
