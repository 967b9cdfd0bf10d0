import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "@vivarium/core/runtime";

/** Contract tests for Clock implementations. `create` returns a new clock and a function that advances it. */
export function clockContract(
  name: string,
  create: () => { clock: Clock; advance: (ms: number) => Promise<void> },
): void {
  test(`${name}: monotonic time advances`, async () => {
    const { clock, advance } = create();
    const before = clock.monotonicMs();
    await advance(5);
    assert.ok(clock.monotonicMs() >= before + 4);
    assert.ok(Number.isInteger(clock.wallMs()));
  });

  test(`${name}: timers run in deadline order, and never synchronously`, async () => {
    const { clock, advance } = create();
    const ran: string[] = [];
    // Real time passes between these calls, so only a distant deadline is certain to follow those that are set after it.
    const distant = clock.setTimer(3_600_000, () => ran.push("distant"));
    clock.setTimer(0, () => ran.push("now"));
    clock.setTimer(10, () => ran.push("soon"));
    clock.setTimer(30, () => ran.push("later"));
    const deferred = new Promise((resolve) => clock.defer(() => resolve(ran.push("deferred"))));
    assert.equal(ran.length, 0);
    await Promise.all([advance(60), deferred]);
    distant.cancel();
    assert.deepEqual([...ran].sort(), ["deferred", "later", "now", "soon"]);
    const timers = ran.filter((name) => name !== "deferred");
    assert.deepEqual(timers, ["now", "soon", "later"]);
  });

  test(`${name}: a cancelled timer does not run, and cancelling twice is harmless`, async () => {
    const { clock, advance } = create();
    let ran = 0;
    const timer = clock.setTimer(5, () => ran++);
    timer.cancel();
    timer.cancel();
    const done = clock.setTimer(1, () => ran++);
    await advance(20);
    done.cancel();
    assert.equal(ran, 1);
  });

  test(`${name}: a delay of a month does not overflow to zero`, async () => {
    const { clock, advance } = create();
    let ran = false;
    const timer = clock.setTimer(30 * 24 * 3600 * 1000, () => {
      ran = true;
    });
    await advance(10);
    timer.cancel();
    assert.equal(ran, false);
  });
}
