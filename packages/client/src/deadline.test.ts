import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import process from "node:process";
import { test } from "node:test";
import { Deadline, type WaitOptions, withDeadline } from "./deadline.ts";
import { AbortError, NoNodeError, type RequestError, RequestTimeoutError, type ZooKeeper } from "./index.ts";
import { type Harness, startHarness } from "./testing/harness.ts";

const CONTEXT = { op: "acquire", path: "/lock" };
const never = (): Promise<never> => new Promise(() => undefined);

/** Returns the error of a promise that must reject within `ms`. */
async function errorWithin({ run }: Harness, ms: number, promise: Promise<unknown>): Promise<RequestError> {
  let caught: RequestError | undefined;
  promise.catch((error) => {
    caught = error;
  });
  await run(ms);
  assert.ok(caught !== undefined, `no rejection within ${ms} ms`);
  return caught;
}

async function disconnect({ server, run }: Harness): Promise<void> {
  server.handshake = "closes";
  server.last.close();
  await run();
}

const INVALID_OPTIONS: [options: unknown, message: RegExp][] = [
  [5000, /acquire: the options are 5000; expected an object/],
  [new AbortController().signal, /the options are an AbortSignal/],
  [{ timeout: 5 }, /unknown option timeout; use timeoutMs/],
  [{ timeoutMs: "5" }, /timeoutMs is the string "5"/],
  [{ timeoutMs: -1 }, /timeoutMs is -1/],
  [{ timeoutMs: Number.NaN }, /timeoutMs is NaN/],
  [{ signal: new AbortController() }, /signal must be an AbortSignal/],
  [{ signal: null }, /signal must be an AbortSignal/],
];

test("a deadline rejects invalid options with a TypeError that names the mistake", async () => {
  const { zk } = await startHarness();
  for (const [options, message] of INVALID_OPTIONS) {
    assert.throws(() => new Deadline(zk, options as WaitOptions, CONTEXT), { name: "TypeError", message });
  }
});

test("a deadline without a signal or a finite timeout never expires", async () => {
  const { zk } = await startHarness();
  for (const options of [{}, { timeoutMs: Number.POSITIVE_INFINITY }]) {
    assert.equal(new Deadline(zk, options, CONTEXT).signal, undefined);
  }
});

test("at the timeout, waits reject, check throws and the signal is aborted, all with the same error", async () => {
  const harness = await startHarness();
  const deadline = new Deadline(harness.zk, { timeoutMs: 100 }, CONTEXT);
  const waiting = deadline.wait(never());
  await harness.run(99);
  deadline.check();
  const error = await errorWithin(harness, 1, waiting);
  assert.ok(error instanceof RequestTimeoutError);
  assert.match(error.message, /acquire \/lock.*100 ms/);
  assert.equal(deadline.signal?.reason, error);
  assert.throws(() => deadline.check(), error);
  await assert.rejects(deadline.wait(never()), error);
  await assert.rejects(deadline.sleep(0), error);
});

for (const when of ["before", "after"]) {
  test(`a signal that is aborted ${when} the deadline is created causes an AbortError with its reason`, async () => {
    const { zk } = await startHarness();
    const controller = new AbortController();
    if (when === "before") controller.abort("shutdown");
    const waiting = new Deadline(zk, { signal: controller.signal }, CONTEXT).wait(never());
    controller.abort("shutdown");
    await assert.rejects(waiting, (error) => error instanceof AbortError && error.cause === "shutdown");
  });
}

test("withDeadline removes its timer and its listener, whether the work resolves or rejects", async () => {
  const { zk, run } = await startHarness();
  const { signal } = new AbortController();
  for (const work of [() => Promise.resolve(), () => Promise.reject(new Error("failed"))]) {
    let used: Deadline | undefined;
    await Promise.allSettled([
      withDeadline(zk, { signal, timeoutMs: 100 }, CONTEXT, (deadline) => {
        used = deadline;
        return deadline.wait(work());
      }),
    ]);
    await run(200);
    assert.equal(used?.signal?.aborted, false);
    assert.equal(getEventListeners(signal, "abort").length, 0);
  }
});

test("many deadlines share a signal without a listener leak warning", async () => {
  const { zk, run } = await startHarness();
  const warnings: Error[] = [];
  const record = (warning: Error): void => void warnings.push(warning);
  process.on("warning", record);
  const { signal } = new AbortController();
  for (let count = 0; count < 20; count++) new Deadline(zk, { signal }, CONTEXT);
  await run();
  process.off("warning", record);
  assert.deepEqual(warnings, []);
});

test("sleep waits on the client's clock, and ends early at the deadline", async () => {
  const harness = await startHarness();
  const deadline = new Deadline(harness.zk, { timeoutMs: 150 }, CONTEXT);
  const startMs = harness.clock.monotonicMs();
  await harness.clock.runUntil(deadline.sleep(100));
  assert.equal(harness.clock.monotonicMs() - startMs, 100);
  assert.ok((await errorWithin(harness, 50, deadline.sleep(100))) instanceof RequestTimeoutError);
});

test("untilConnected times out during an outage, resolves after it, and sends no request", async () => {
  const harness = await startHarness();
  const { zk, server, clock } = harness;
  await disconnect(harness);
  const waiting = new Deadline(zk, {}, CONTEXT).untilConnected();
  const limited = new Deadline(zk, { timeoutMs: 100 }, CONTEXT).untilConnected();
  assert.ok((await errorWithin(harness, 100, limited)) instanceof RequestTimeoutError);
  server.handshake = "grants";
  await clock.runUntil(waiting);
  assert.equal(zk.state, "connected");
  assert.deepEqual(server.ops, []);
});

function retryWrite(zk: ZooKeeper, options: WaitOptions): Promise<unknown> {
  return withDeadline(zk, options, CONTEXT, (deadline) => deadline.retry((limits) => zk.setData("/a", "x", limits)));
}

test("retry resends after a connection loss, but not after any other error", async () => {
  const harness = await startHarness();
  const { zk, server } = harness;
  server.on("setData", ({ xid }, connection) => {
    if (server.ops.length === 1) connection.close();
    else connection.reply(xid, -101);
  });
  assert.ok((await errorWithin(harness, 2000, retryWrite(zk, {}))) instanceof NoNodeError);
  assert.deepEqual(server.ops, ["setData", "setData"]);
});

const UNANSWERED_WRITES: [name: string, sent: string[], prepare: (harness: Harness) => unknown][] = [
  ["was never sent", [], disconnect],
  ["is in flight", ["setData"], ({ server }) => server.on("setData", () => undefined)],
  [
    "lost its connection",
    ["setData"],
    ({ server }) =>
      server.on("setData", (_, connection) => {
        server.handshake = "closes";
        connection.close();
      }),
  ],
];

for (const [name, sent, prepare] of UNANSWERED_WRITES) {
  test(`if retry times out while its write ${name}, mayHaveHappened is accurate and nothing is sent later`, async () => {
    const harness = await startHarness();
    await prepare(harness);
    const error = await errorWithin(harness, 100, retryWrite(harness.zk, { timeoutMs: 100 }));
    assert.ok(error instanceof RequestTimeoutError);
    assert.equal(error.mayHaveHappened, sent.length > 0);
    harness.server.handshake = "grants";
    await harness.run(3000);
    assert.equal(harness.zk.state, "connected");
    assert.deepEqual(harness.server.ops, sent);
  });
}
