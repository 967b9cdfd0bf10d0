import assert from "node:assert/strict";
import { test } from "node:test";
import { DETECTOR_KINDS } from "./choice.ts";
import { NEVER } from "./failure-detector.ts";
import { Vigil } from "./vigil.ts";

for (const kind of DETECTOR_KINDS) {
  test(`${kind}: busy times do not make the silence between two pings suspect`, () => {
    const vigil = new Vigil({ kind, marginMs: 20 }, 100);
    for (let nowMs = 0; nowMs <= 5000; nowMs++) vigil.heard(nowMs);
    assert.equal(Math.round(vigil.deadlineMs), kind === "phi" ? 5126 : 5120);
  });
}

test("a detector is heeded once it is warm, and a pause is remembered for as long as its window", () => {
  const vigil = new Vigil({ kind: "histogram", marginMs: 20, warmUp: 3, window: 2 }, 100);
  const patience = [0, 100, 500, 600, 700].map((nowMs) => {
    vigil.heard(nowMs);
    return vigil.deadlineMs - nowMs;
  });
  assert.deepEqual(patience, [NEVER, NEVER, 420, 420, 120]);
});

test("who only answers is suspected from the first open question on, however late that was asked", () => {
  const vigil = new Vigil({ kind: "fixed", marginMs: 20, warmUp: 1 }, 100);
  vigil.answered(0);
  assert.equal(vigil.deadlineMs, NEVER);
  vigil.asked(900);
  vigil.asked(910);
  assert.equal(vigil.deadlineMs, 920);
});
