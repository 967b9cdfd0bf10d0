import assert from "node:assert/strict";
import { test } from "node:test";
import { delay, withTimeout } from "./delay.ts";

test("a delay rejects as soon as its signal is aborted", async () => {
  const stop = new AbortController();
  const waiting = delay(60_000, stop.signal);
  stop.abort(new Error("enough"));
  await assert.rejects(waiting, /enough/);
  await assert.rejects(delay(60_000, stop.signal), /enough/);
});

test("a promise that does not settle in time is rejected with a timeout error", async () => {
  const { signal } = new AbortController();
  assert.equal(await withTimeout(60_000, "this", signal, Promise.resolve(7)), 7);
  await assert.rejects(withTimeout(20, "this", signal, new Promise(() => {})), /this took more than 0.02 s/);
});
