import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "./until.ts";

/** Returns a probe that returns or throws these values in order. */
const probeOf = (outcomes: unknown[]) => () => {
  const outcome = outcomes.shift();
  if (outcome instanceof Error) throw outcome;
  return outcome;
};

test("until retries falsy values and errors, and returns the first truthy value", async () => {
  const probe = probeOf([false, new Error("refused"), undefined, "ready", "later"]);
  assert.equal(await until("the server", probe, { timeoutMs: Infinity, everyMs: 0 }), "ready");
});

for (const { name, options, message } of [
  { name: "at the timeout", options: { timeoutMs: 0 }, message: "waited 0 ms for the server (refused)" },
  { name: "at once if errors are not retried", options: { retriesErrors: false }, message: "refused" },
]) {
  test(`until reports the probe's error ${name}`, () =>
    assert.rejects(until("the server", probeOf([new Error("refused"), true]), options), { message }));
}
