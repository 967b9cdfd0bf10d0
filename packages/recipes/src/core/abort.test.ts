import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { collectGarbage } from "../testing/collect-garbage.ts";
import { linkedAbortController } from "./abort.ts";

test("a linked controller aborts with the reason of the first cause, and stops listening to the others", () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const linked = linkedAbortController([first.signal, undefined, second.signal]);
  second.abort("reason");
  assert.equal(linked.signal.reason, "reason");
  assert.equal(linkedAbortController([second.signal, first.signal]).signal.reason, "reason");
  assert.equal(getEventListeners(first.signal, "abort").length, 0);
});

test("linked controllers remove their listeners from a shared cause even after a garbage collection", async () => {
  const { signal } = new AbortController();
  const controllers = Array.from({ length: 4 }, () => linkedAbortController([signal]));
  await setImmediate();
  collectGarbage();
  for (const controller of controllers) controller.abort();
  assert.equal(getEventListeners(signal, "abort").length, 0);
});
