/** `signal` and `timeoutMs` on the methods that wait for something other than one response. */
import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  AbortError,
  connect,
  fourLetterWord,
  RequestTimeoutError,
  viewEnsemble,
  type Watch,
  ZooKeeper,
} from "./index.ts";
import { Deadline } from "./internal.ts";
import { type Harness, type HarnessOptions, startHarness } from "./testing/harness.ts";

interface Limits {
  signal?: AbortSignal;
  timeoutMs?: number;
}

async function startWithWatch(options: HarnessOptions = {}, limits: Limits = {}): Promise<Harness & { watch: Watch }> {
  const harness = await startHarness(options);
  const [watch] = await Promise.all([harness.zk.addWatch("/a", limits), harness.run(1)]);
  return { ...harness, watch };
}

/** Returns how `call` has ended after `ms` of virtual time. */
async function outcomeAfter({ run }: Harness, ms: number, call: Promise<unknown>): Promise<unknown> {
  let outcome: unknown = "pending";
  call.then(
    () => (outcome = "resolved"),
    (error) => (outcome = error.constructor),
  );
  await run(ms);
  await setImmediate();
  return outcome;
}

const waits: [name: string, call: (zk: ZooKeeper, watch: Watch, limits: Limits) => Promise<unknown>][] = [
  ["close", (zk, _, limits) => zk.close(limits)],
  ["Watch.close", (_, watch, limits) => watch.close(limits)],
  ["drained", (zk, _, limits) => zk.drained(limits)],
  ["ensurePath of the root", (zk, _, limits) => zk.ensurePath("/", limits)],
  ["addAuth with a hanging function", (zk, _, limits) => zk.addAuth("token", () => new Promise(() => {}), limits)],
];
for (const [name, call] of waits) {
  for (const limit of ["a timeout", "an abort", "an earlier abort"]) {
    test(`${name} rejects on a silent connection after ${limit}`, async () => {
      const harness = await startWithWatch({ maxInFlight: 1 });
      harness.server.responds = false;
      harness.zk.exists("/unanswered").catch(() => undefined);
      const controller = new AbortController();
      if (limit === "an earlier abort") controller.abort();
      const limits = limit === "a timeout" ? { timeoutMs: 100 } : { signal: controller.signal };
      const pending = call(harness.zk, harness.watch, limits);
      controller.abort();
      assert.equal(await outcomeAfter(harness, 101, pending), limit === "a timeout" ? RequestTimeoutError : AbortError);
    });
  }
}

test("close drops a silent connection at its timeout", async () => {
  const { zk, server, run } = await startHarness();
  server.responds = false;
  const rejection = assert.rejects(zk.close({ timeoutMs: 100 }), { mayHaveHappened: true });
  await run(101);
  await rejection;
  assert.equal(zk.state, "closed");
});

test("close with an aborted signal still ends the session on the server", async () => {
  const { zk, server, run } = await startHarness();
  await assert.rejects(zk.close({ signal: AbortSignal.abort() }), AbortError);
  await run(1);
  assert.deepEqual([zk.state, server.ops], ["closed", ["closeSession"]]);
});

for (const when of ["before", "after"]) {
  test(`Watch.close and close do not wait for a connection that is lost ${when} the call`, async () => {
    const harness = await startWithWatch({ renewSession: true });
    const { zk, watch, server, run } = harness;
    server.responds = false;
    server.handshake = "hangs";
    server.last.close();
    if (when === "before") await run(1);
    assert.equal(await outcomeAfter(harness, 1, watch.close()), "resolved");
    assert.equal(await outcomeAfter(harness, 1, zk.close()), "resolved");
  });
}

test("a closed watch leaves no listener on its signal", async () => {
  const { signal } = new AbortController();
  const { watch, run } = await startWithWatch({}, { signal });
  await Promise.all([watch.close(), run(1)]);
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("an addWatch that times out after it was sent is removed from the server", async () => {
  const harness = await startHarness();
  harness.server.responds = false;
  const call = harness.zk.addWatch("/a", { recursive: true, timeoutMs: 10 });
  assert.equal(await outcomeAfter(harness, 20, call), RequestTimeoutError);
  await harness.run(1);
  assert.deepEqual(harness.server.ops, ["addWatch", "removeWatches"]);
});

test("sessionEvents ends on abort, throws at its timeout, and can be left while it waits", async () => {
  const harness = await startHarness();
  const { zk } = harness;
  assert.equal(await outcomeAfter(harness, 20, zk.sessionEvents({ timeoutMs: 10 }).next()), RequestTimeoutError);
  const controller = new AbortController();
  const [aborted, left] = [zk.sessionEvents({ signal: controller.signal }), zk.sessionEvents()];
  const results = Promise.all([aborted.next(), left.next(), left.return()]);
  controller.abort();
  for (const { done } of await results) assert.equal(done, true);
});

test("an aborted signal rejects connected, connect and viewEnsemble", async () => {
  const { zk } = await startHarness();
  const signal = AbortSignal.abort();
  await assert.rejects(zk.connected({ signal }), AbortError);
  await assert.rejects(connect("127.0.0.1:1", { signal }), AbortError);
  await assert.rejects(viewEnsemble(zk, { hosts: "127.0.0.1:1", signal }), AbortError);
});

test("timeouts above 2^31 ms do not fire at once on the real clock, and an abort ends the calls", async (t) => {
  const server = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const zk = new ZooKeeper(address);
  t.after(() => zk.close());
  const controller = new AbortController();
  const limits = { timeoutMs: 2 ** 31 + 1, signal: controller.signal };
  const outcomes = Promise.allSettled([
    zk.exists("/", limits),
    zk.connected(limits),
    zk.addAuth("digest", "a:b", limits),
    fourLetterWord(address, "srvr", limits),
    new Deadline(zk, limits, { op: "wait" }).wait(new Promise(() => {})),
  ]);
  // A timer that overflows fires after 1 ms, so it would fire before this one.
  await assert.rejects(fourLetterWord(address, "srvr", { timeoutMs: 5 }), RequestTimeoutError);
  controller.abort();
  for (const outcome of await outcomes)
    assert.ok(outcome.status === "rejected" && outcome.reason instanceof AbortError);
});
