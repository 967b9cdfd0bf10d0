import assert from "node:assert/strict";
import { test } from "node:test";
import { internalSizes } from "@vivarium/core/base";
import { SnapshotPace } from "./snapshot-pace.ts";

for (const [isUrgent, otherWorkMs, expectedTurns] of [
  [false, 20, 200],
  [true, 0, 200],
  [true, 20, 10],
  [true, 1000, 4],
] as const) {
  test(`200 slices of 1 ms take ${expectedTurns} turns beside ${otherWorkMs} ms of other work (isUrgent=${isUrgent})`, async () => {
    let [nowMs, turns] = [0, 0];
    const defer = (callback: () => void) => {
      nowMs += otherWorkMs;
      turns++;
      callback();
    };
    const pace = new SnapshotPace({ clock: { monotonicMs: () => nowMs, defer }, isUrgent });
    for (let slice = 0; slice < 200; slice++) {
      nowMs++;
      await pace.afterSlice();
    }
    assert.equal(turns, expectedTurns);
  });
}

test("an urgent snapshot gathers a larger write only while it has time left", async () => {
  let nowMs = 0;
  const defer = (callback: () => void) => {
    nowMs += 20;
    callback();
  };
  const pace = new SnapshotPace({ clock: { monotonicMs: () => nowMs, defer }, isUrgent: true });
  const areDue = () => [0.5, 1, 8].map((factor) => pace.isWriteDue(factor * internalSizes.snapshotWriteBytes));
  await pace.afterSlice();
  assert.deepEqual(areDue(), [false, false, true]);
  nowMs += 20;
  assert.deepEqual(areDue(), [false, true, true]);
});
