import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "./virtual-clock.ts";

const ways: Record<string, (clock: VirtualClock, ms: number) => Promise<void>> = {
  run: (clock, ms) => clock.run(ms),
  runUntil: (clock, ms) => clock.runUntil(new Promise<void>((resolve) => clock.setTimer(ms, resolve))),
};

for (const [name, advance] of Object.entries(ways)) {
  test(`${name} lets promises settle between callbacks, and runs no later callback`, async () => {
    const clock = new VirtualClock();
    const events: string[] = [];
    clock.setTimer(1, async () => {
      for (let hop = 0; hop < 10; hop++) await Promise.resolve();
      events.push("first");
    });
    clock.setTimer(1, () => events.push("second"));
    clock.setTimer(11, () => events.push("too late"));
    await advance(clock, 10);
    assert.deepEqual(events, ["first", "second"]);
    assert.equal(clock.monotonicMs(), 10);
  });

  test(`${name} stops at a callback that throws, and rejects with its error`, async () => {
    const clock = new VirtualClock();
    clock.setTimer(1, () => assert.fail("a broken invariant"));
    await assert.rejects(advance(clock, 10), /a broken invariant/);
    assert.equal(clock.monotonicMs(), 1);
  });
}

test("runUntil rejects if no timer is left to settle the promise", async () => {
  await assert.rejects(new VirtualClock().runUntil(new Promise(() => {})), /nothing left to do/);
});
