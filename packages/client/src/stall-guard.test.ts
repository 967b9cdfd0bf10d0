import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryNetwork, NodeClock, SeededRandom } from "@vivarium/core/runtime";
import { connect } from "./index.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";

/** Blocks the process for 400 ms of real time with a 300 ms session. Returns the order in which callbacks then run. */
async function callbackOrderAfterPause(stallGuard: boolean): Promise<string[]> {
  const clock = new NodeClock();
  const network = new MemoryNetwork({ clock });
  await ScriptedServer.start({ network, timeoutMs: 300 });
  const options = { clock, network: network.host("10.0.1.1"), random: new SeededRandom(1), stallGuard };
  const zk = await connect("10.0.0.1:2181", { sessionTimeoutMs: 300, ...options });
  const order: string[] = [];
  zk.onSessionEvent((event) => order.push(event.type));
  const timers = [0, 50].map((ms) => new Promise((resolve) => setTimeout(() => resolve(order.push("timer")), ms)));
  setImmediate(() => order.push("immediate"));
  await Promise.resolve().then(() => {
    for (const until = performance.now() + 400; performance.now() < until; );
  });
  order.push("continuation");
  await Promise.all(timers);
  await zk.close();
  return order;
}

test("stallGuard emits maybeExpired before continuations, immediates and timers after a process pause", async () => {
  const order = await callbackOrderAfterPause(true);
  assert.equal(order[0], "maybeExpired", order.join());
  for (const callbackName of ["continuation", "immediate", "timer"])
    assert.ok(order.includes(callbackName), order.join());
});

test("without stallGuard, promise continuations run before maybeExpired after a process pause", async () => {
  assert.equal((await callbackOrderAfterPause(false))[0], "continuation");
});

test("reading the state after a process pause returns maybeExpired immediately", async () => {
  const clock = new NodeClock();
  const network = new MemoryNetwork({ clock });
  await ScriptedServer.start({ network, timeoutMs: 200 });
  const options = { clock, network: network.host("10.0.1.1"), stallGuard: false };
  const zk = await connect("10.0.0.1:2181", { sessionTimeoutMs: 200, ...options });
  const events: string[] = [];
  zk.onSessionEvent((event) => events.push(event.type));
  for (const until = performance.now() + 220; performance.now() < until; );
  assert.equal(zk.state, "maybeExpired");
  assert.deepEqual(events, ["maybeExpired"]);
  await zk.close();
});
