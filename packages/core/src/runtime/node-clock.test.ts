import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { NodeClock } from "./node-clock.ts";

test("everyTurn calls back before an immediate that a timer has set, until it is cancelled", async () => {
  let count = 0;
  const check = new NodeClock().everyTurn(() => count++);
  for (let round = 0; round < 3; round++) {
    await setTimeout(0);
    const before = count;
    await setImmediate();
    assert.equal(count, before + 1);
  }
  check.cancel();
  const last = count;
  await setImmediate();
  assert.equal(count, last);
});
