import assert from "node:assert/strict";
import { test } from "node:test";
import { Lag } from "./lag.ts";

test("lag is measured from the first ping that announced a transaction that is still unapplied", () => {
  const lag = new Lag();
  assert.equal(lag.ms(5, 1000), 0);
  lag.onPing(7, 5, 1000);
  lag.onPing(9, 6, 1500);
  assert.equal(lag.ms(6, 1600), 600);
  assert.equal(lag.ms(7, 1600), 0, "a zxid announced while an earlier one was pending is not tracked");
  lag.onPing(9, 7, 2000);
  assert.equal(lag.ms(7, 2300), 300);
  assert.equal(lag.ms(9, 2300), 0);
});
