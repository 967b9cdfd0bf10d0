import assert from "node:assert/strict";
import { test } from "node:test";
import { AcceptPriority } from "./accept-priority.ts";

const WORK_MS = 40;
const ACCEPT_MS = 0.25;

/** Models an event loop that accepts one connection per turn, alongside work that keeps deferring itself. */
function acceptAll(backlog: number) {
  let nowMs = 0;
  let workMs = 0;
  const pendingCallbacks: (() => void)[] = [];
  const priority = new AcceptPriority({
    monotonicMs: () => nowMs,
    nextTurn: (callback) => pendingCallbacks.push(callback),
  });
  const work = () => {
    nowMs += WORK_MS;
    workMs += WORK_MS;
    priority.defer(work);
  };
  priority.defer(work);
  for (let accepted = 0; accepted < backlog; accepted++) {
    nowMs += ACCEPT_MS;
    priority.recordAccept();
    for (const callback of pendingCallbacks.splice(0)) callback();
  }
  return { nowMs, workMs };
}

test("deferred work is delayed while a backlog of connections is accepted", () => {
  assert.ok(acceptAll(400).workMs <= 5 * WORK_MS);
});

test("a flood of connections leaves about half of the time to other work", () => {
  const { nowMs, workMs } = acceptAll(100_000);
  assert.ok(workMs / nowMs > 0.45);
});

test("deferred work keeps its order, and runs once no connection waits", () => {
  const pendingCallbacks: (() => void)[] = [];
  const runOrder: number[] = [];
  const priority = new AcceptPriority({
    monotonicMs: () => 0,
    nextTurn: (callback) => pendingCallbacks.push(callback),
  });
  priority.recordAccept();
  for (let turn = 0; turn < 5; turn++) {
    priority.defer(() => runOrder.push(turn));
    for (const callback of pendingCallbacks.splice(0)) callback();
  }
  assert.deepEqual(runOrder, [0, 1, 2, 3, 4]);
});
