import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode } from "@vivarium/core/protocol";
import { RequestTimeoutError, ThrottledOpError } from "./errors.ts";
import { startHarness } from "./testing/harness.ts";
import { paced } from "./zookeeper.ts";

/** Starts a server that throttles every delete until `limit.isOn` is false, and a paced view with 50 deletes. */
async function startThrottled(options: { signal?: AbortSignal; timeoutMs?: number } = {}) {
  const harness = await startHarness({ requestTimeoutMs: 20_000, renewSession: true });
  const limit = { isOn: true, notices: 0 };
  harness.server.on("delete", ({ xid }, connection) =>
    connection.reply(xid, limit.isOn ? ErrorCode.THROTTLEDOP : ErrorCode.OK),
  );
  const view = paced(harness.zk, () => limit.notices++);
  const deletes = Array.from({ length: 50 }, (_, index) => view.delete(`/n${index}`, options));
  const errors = Promise.all(deletes.map((call) => call.catch((error: unknown) => error)));
  return { ...harness, limit, errors };
}

test("throttled calls probe the server one at a time, and each then succeeds once", async () => {
  const { server, run, limit, errors } = await startThrottled();
  await run(10_000);
  const refused = server.ops.length;
  assert.ok(refused > 50 && refused < 50 + 25, `${refused} requests`);
  limit.isOn = false;
  await run(2000);
  assert.deepEqual([new Set(await errors), server.ops.length - refused, limit.notices], [new Set([undefined]), 50, 1]);
});

test("a call of the client itself fails at once", async () => {
  const { zk, run } = await startThrottled();
  await Promise.all([assert.rejects(zk.delete("/a"), ThrottledOpError), run(1)]);
});

test("the calls fail with THROTTLEDOP if the server admits none for requestTimeoutMs", async () => {
  const { run, errors } = await startThrottled();
  await run(22_000);
  assert.ok((await errors).every((error) => error instanceof ThrottledOpError));
});

test("timeoutMs covers the pauses, and its error has the refusal as its cause", async () => {
  const { run, errors } = await startThrottled({ timeoutMs: 3000 });
  await run(3001);
  for (const error of await errors)
    assert.ok(
      error instanceof RequestTimeoutError && error.cause instanceof ThrottledOpError && !error.mayHaveHappened,
    );
});

test("an abort ends a pause, and nothing more is sent", async () => {
  const stop = new AbortController();
  const { server, run, errors } = await startThrottled({ signal: stop.signal });
  await run(10);
  stop.abort();
  assert.ok((await errors).every((error) => (error as Error).name === "AbortError"));
  await run(5000);
  assert.equal(server.ops.length, 50);
});

test("closing the client ends the waiting calls", async () => {
  const { zk, run, errors } = await startThrottled();
  await run(10);
  await Promise.all([zk.close(), run(2000)]);
  assert.ok((await errors).every((error) => (error as Error).name === "ClosedError"));
});

test("during an outage, the waiting calls time out together and not in turn", async () => {
  const { server, run, errors } = await startThrottled();
  let failures: unknown[] = [];
  void errors.then((all) => (failures = all));
  await run(10);
  await server.stop();
  server.last.close();
  await run(3 * 20_000);
  assert.ok(failures.at(-1) instanceof RequestTimeoutError);
});
