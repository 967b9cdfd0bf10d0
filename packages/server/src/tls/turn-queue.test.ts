import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { TurnQueue } from "./turn-queue.ts";

/** A clock on which nothing takes time but what the test says. */
class Workday extends VirtualClock {
  spentMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.spentMs;
  }
}

test("a crowd is dealt with in order, some in each turn, and others get their turns in between", async () => {
  const clock = new Workday();
  const queue = new TurnQueue(clock);
  const log: string[] = [];
  for (let i = 0; i < 10; i++) {
    queue.push(() => {
      // As with a new TLS socket, the work is done in the next tick.
      process.nextTick(() => (clock.spentMs += 1.5));
      log.push(`${i}`);
    });
  }
  clock.defer(() => log.push("other"));
  await clock.run(0);
  assert.equal(log.join(" "), "0 1 2 other 3 4 5 6 7 8 9");
});
