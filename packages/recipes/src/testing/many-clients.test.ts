import assert from "node:assert/strict";
import { test } from "node:test";
import { text } from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";
import { ClusterJob, LeaderLatch, Mutex, Queue } from "../index.ts";

for (const time of ["real", "virtual"] as const) {
  test(`${time} time: 200 clients of a test server run recipes without a process warning`, async (t) => {
    const emitWarning = t.mock.method(process, "emitWarning", () => undefined);
    const server = await TestServer.start({ time });
    t.after(() => server.stop());
    const settle = <T>(promise: Promise<T>) => (time === "virtual" ? server.advanceUntil(promise) : promise);
    const clients = await settle(Promise.all(Array.from({ length: 200 }, () => server.connect())));
    const shutdown = new AbortController();
    const { signal } = shutdown;
    const tasks = clients.flatMap((zk) => [
      new Queue(zk, "/queue", { codec: text }).run(() => undefined, { signal }),
      new ClusterJob(zk, "/job", { everyMs: 3_600_000 }).run(() => undefined, { signal }),
    ]);
    await settle(Promise.all(clients.map((zk) => new LeaderLatch(zk, "/leader").start({ signal }))));
    await settle(Promise.all(clients.map((zk) => new Mutex(zk, "/lock").run(() => undefined, { signal }))));
    shutdown.abort();
    await settle(Promise.all(tasks));
    assert.deepEqual(
      emitWarning.mock.calls.map((call) => String(call.arguments[0])),
      [],
    );
  });
}
