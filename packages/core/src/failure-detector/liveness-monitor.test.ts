import assert from "node:assert/strict";
import { test } from "node:test";
import { DETECTOR_KINDS } from "./detector-choice.ts";
import { NEVER } from "./failure-detector.ts";
import { LivenessMonitor } from "./liveness-monitor.ts";

for (const kind of DETECTOR_KINDS) {
  test(`${kind}: a busy period does not make the normal gap between pings suspicious`, () => {
    const monitor = new LivenessMonitor({ kind, marginMs: 20 }, 100);
    for (let nowMs = 0; nowMs <= 5000; nowMs++) monitor.recordActivity(nowMs);
    assert.equal(Math.round(monitor.deadlineMs), kind === "phi" ? 5126 : 5120);
  });
}

test("a detector takes effect after its warm-up, and remembers a pause for the length of its window", () => {
  const monitor = new LivenessMonitor({ kind: "histogram", marginMs: 20, warmUp: 3, window: 2 }, 100);
  const timeoutsMs = [0, 100, 500, 600, 700].map((nowMs) => {
    monitor.recordActivity(nowMs);
    return monitor.deadlineMs - nowMs;
  });
  assert.deepEqual(timeoutsMs, [NEVER, NEVER, 420, 420, 120]);
});

test("a peer that only responds is timed from the first unanswered ping, however late that was sent", () => {
  const monitor = new LivenessMonitor({ kind: "fixed", marginMs: 20, warmUp: 1 }, 100);
  monitor.recordResponse(0);
  assert.equal(monitor.deadlineMs, NEVER);
  monitor.recordPing(900);
  monitor.recordPing(910);
  assert.equal(monitor.deadlineMs, 920);
});
