import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { InputQueue } from "./input-queue.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** A clock that also advances by the time that steps spend. */
class WorkClock extends VirtualClock {
  spentMs = 0;
  readonly log: string[] = [];

  override monotonicMs(): number {
    return super.monotonicMs() + this.spentMs;
  }

  step(name: string, costMs = 0): () => void {
    return () => {
      this.log.push(name);
      this.spentMs += costMs;
    };
  }
}

const LATER_WORK: Record<string, (work: () => void) => void> = {
  "at once": (work) => work(),
  "in the next tick": (work) => process.nextTick(work),
  "after several promises": async (work) => {
    for (let count = 0; count < 5; count++) await null;
    work();
  },
};

for (const [when, later] of Object.entries(LATER_WORK)) {
  test(`waiting steps that do their work ${when} run in order, a few per turn`, async () => {
    const clock = new WorkClock();
    const queue = new InputQueue(clock);
    for (const name of "abcde") queue.push("client", () => later(clock.step(name, 3)));
    clock.defer(clock.step("other"));
    await clock.run(0);
    assert.equal(clock.log.join(" "), "a b c other d e");
  });
}

test("new input has a budget of its own, which each turn renews", async () => {
  const clock = new WorkClock();
  const queue = new InputQueue(clock);
  queue.push("client", clock.step("waiting", 100));
  const runFour = () => [..."abcd"].map((name) => queue.runNow(clock.step(name, 3)));
  assert.deepEqual(runFour(), [true, true, true, false]);
  await nextTurn();
  assert.deepEqual(runFour(), [true, true, true, false]);
});

test("addresses take turns, and a deleted or repeated step does not run", async () => {
  const clock = new WorkClock();
  const queue = new InputQueue(clock);
  const [repeated, deleted] = [clock.step("a1"), clock.step("a2")];
  for (const step of [repeated, deleted, repeated, clock.step("a3"), clock.step("a4")]) queue.push("a", step);
  for (const name of ["b1", "b2", "c1"]) queue.push(name.charAt(0), clock.step(name));
  queue.delete("a", deleted);
  assert.equal(queue.length, 6);
  await clock.run(0);
  assert.equal(clock.log.join(" "), "a1 b1 c1 a3 b2 a4");
});

for (const { costMs, cpuShare, expected } of [
  { costMs: 30, cpuShare: 1, expected: { same: 0, sharing: 0, other: 0 } },
  { costMs: 300, cpuShare: 0.1, expected: { same: 0, sharing: 0, other: 0 } },
  { costMs: 300, cpuShare: 1, expected: { same: 310, sharing: 300, other: 10 } },
  { costMs: 60_000, cpuShare: 1, expected: { same: 510, sharing: 500, other: 10 } },
]) {
  test(`after a step of ${costMs} ms with ${cpuShare} of a core, the queues rest for ${JSON.stringify(expected)}`, async () => {
    const clock = new WorkClock();
    const rests = { long: { untilMs: 0 }, short: { untilMs: 0 }, cpuMs: () => cpuShare * clock.spentMs };
    const queues = {
      same: new InputQueue(clock, rests),
      sharing: new InputQueue(clock, rests),
      other: new InputQueue(clock, { ...rests, long: { untilMs: 0 } }),
    };
    const waitedMs: Record<string, number> = {};
    queues.same.push("client", clock.step("long", costMs));
    for (const [name, queue] of Object.entries(queues)) {
      queue.push("client", () => (waitedMs[name] = clock.monotonicMs() - costMs));
    }
    await clock.run(0);
    assert.equal(queues.other.runNow(clock.step("new")), expected.other === 0);
    await clock.run(1000);
    assert.deepEqual(waitedMs, expected);
  });
}
