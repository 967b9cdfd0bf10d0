import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { pauseProcess, startHarness } from "./testing/harness.ts";

/** Pauses the process for 400 ms with a 300 ms session. Returns the order in which callbacks then run. */
async function callbackOrderAfterPause(t: TestContext, stallGuard: boolean): Promise<string[]> {
  // The guard reads the system's clock.
  const now = t.mock.method(performance, "now", () => 0);
  const { clock, zk } = await startHarness({ timeoutMs: 300, stallGuard });
  now.mock.mockImplementation(() => clock.monotonicMs());
  const order: string[] = [];
  zk.onSessionEvent((event) => order.push(event.type));
  const callbacks = [
    new Promise((resolve) => setTimeout(() => resolve(order.push("timer")))),
    new Promise((resolve) => setImmediate(() => resolve(order.push("immediate")))),
  ];
  await Promise.resolve().then(() => pauseProcess(clock, 400));
  order.push("continuation");
  await Promise.all(callbacks);
  await clock.runUntil(zk.close());
  return order;
}

test("stallGuard emits maybeExpired before continuations, immediates and timers after a process pause", async (t) => {
  const order = await callbackOrderAfterPause(t, true);
  assert.equal(order[0], "maybeExpired", order.join());
  for (const callbackName of ["continuation", "immediate", "timer"])
    assert.ok(order.includes(callbackName), order.join());
});

test("without stallGuard, promise continuations run before maybeExpired after a process pause", async (t) => {
  assert.equal((await callbackOrderAfterPause(t, false))[0], "continuation");
});

test("reading the state after a process pause returns maybeExpired immediately", async () => {
  const { clock, zk } = await startHarness({ timeoutMs: 200 });
  const events: string[] = [];
  zk.onSessionEvent((event) => events.push(event.type));
  pauseProcess(clock, 220);
  assert.equal(zk.state, "maybeExpired");
  assert.deepEqual(events, ["maybeExpired"]);
  await clock.runUntil(zk.close());
});
