import assert from "node:assert/strict";
import { test } from "node:test";
import { BusyPoll, idlePollingMs } from "./busy-poll.ts";

const POLL_MS = 0.15;

/** An event loop whose idle turns take 3 µs. */
class FakeEventLoop {
  nowMs = 0;
  polls = 0;
  pendingCallback: (() => void) | null = null;
  readonly poll = new BusyPoll({
    forMs: POLL_MS,
    now: () => this.nowMs,
    defer: (callback) => {
      this.pendingCallback = callback;
    },
  });

  turn(tookMs = 0.003): void {
    this.nowMs += tookMs;
    const { pendingCallback } = this;
    this.pendingCallback = null;
    if (pendingCallback === null) return;
    this.polls++;
    pendingCallback();
  }

  /** Delivers `count` inputs, `gapMs` apart. */
  deliverInputs(count: number, gapMs: number): void {
    for (let i = 0; i < count; i++) {
      const atMs = this.nowMs + gapMs;
      while (this.nowMs < atMs) this.turn();
      this.poll.recordInput();
    }
  }
}

test("polling continues between back-to-back requests and briefly after the last one", () => {
  const loop = new FakeEventLoop();
  loop.deliverInputs(50, 0.06);
  loop.polls = 0;
  loop.deliverInputs(100, 0.06);
  assert.ok(loop.polls > 100 * 15, `${loop.polls} looks`);
  loop.polls = 0;
  for (let i = 0; i < 1000; i++) loop.turn();
  assert.ok(loop.polls > 40 && loop.polls <= 51, `${loop.polls} looks`);
  assert.equal(loop.pendingCallback, null);
});

test("only polling that finds no input counts as idle time", () => {
  const loop = new FakeEventLoop();
  loop.deliverInputs(50, 0.06);
  const idleMsOf = (work: () => void) => {
    const beforeMs = idlePollingMs();
    work();
    return idlePollingMs() - beforeMs;
  };
  assert.equal(Math.round(idleMsOf(() => loop.deliverInputs(100, 0.06))), 6);
  // Every turn has an input.
  assert.equal(
    idleMsOf(() => loop.deliverInputs(100, 0.001)),
    0,
  );
});

test("infrequent requests cause no polling", () => {
  const loop = new FakeEventLoop();
  loop.deliverInputs(200, 1);
  assert.equal(loop.polls, 0);
  loop.deliverInputs(50, 0.06);
  loop.deliverInputs(20, 1);
  loop.polls = 0;
  loop.deliverInputs(200, 1);
  assert.equal(loop.polls, 0);
});

test("polling pauses for a second when another process needs the CPU", () => {
  const loop = new FakeEventLoop();
  loop.deliverInputs(50, 0.06);
  assert.notEqual(loop.pendingCallback, null);
  loop.turn();
  loop.turn(2);
  loop.polls = 0;
  loop.deliverInputs(1000, 0.06);
  assert.equal(loop.polls, 0);
  loop.deliverInputs(20_000, 0.06);
  assert.ok(loop.polls > 0);
});

test("a turn that is long because it had work does not count as preemption", () => {
  const loop = new FakeEventLoop();
  loop.deliverInputs(50, 0.06);
  loop.poll.recordInput();
  loop.nowMs += 5;
  loop.poll.recordInput();
  loop.turn();
  assert.notEqual(loop.pendingCallback, null);
});

test("a throttled process backs off exponentially", () => {
  const loop = new FakeEventLoop();
  const pausesMs: number[] = [];
  for (let i = 0; i < 9; i++) {
    while (loop.pendingCallback === null) loop.deliverInputs(1, 0.06);
    loop.turn();
    loop.turn(50);
    const sinceMs = loop.nowMs;
    while (loop.pendingCallback === null) {
      loop.nowMs += 500;
      loop.deliverInputs(30, 0.06);
    }
    pausesMs.push(Math.round((loop.nowMs - sinceMs) / 1000) * 1000);
  }
  assert.deepEqual(pausesMs.slice(1), [2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000, 60_000]);
});
