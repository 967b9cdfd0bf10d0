import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { InputQueue, RestGroup } from "./input-queue.ts";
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

for (const [costMs, restMs] of [
  [30, 0],
  [300, 300],
  [60_000, 500],
] as const) {
  test(`after a step of ${costMs} ms, a queue of a group rests for ${restMs} ms, and the others less`, async () => {
    const clock = new WorkClock();
    const group = new RestGroup();
    const [queue, other] = [new InputQueue(clock, group), new InputQueue(clock, group)];
    const waitedMs = new Map<string, number>();
    const record = (name: string) => () => void waitedMs.set(name, clock.monotonicMs() - costMs);
    queue.push("client", clock.step("long", costMs));
    queue.push("client", record("same queue"));
    other.push("client", record("other queue"));
    await clock.run(0);
    assert.equal(other.runNow(clock.step("new")), restMs === 0);
    await clock.run(1000);
    assert.deepEqual(Object.fromEntries(waitedMs), { "same queue": restMs, "other queue": Math.min(restMs, 10) });
  });
}
