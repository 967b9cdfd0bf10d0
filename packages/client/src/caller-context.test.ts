import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { EventType } from "@vivarium/core/protocol";
import { MemoryNetwork, VirtualClock } from "@vivarium/core/runtime";
import { ZooKeeper } from "./index.ts";
import { startHarness } from "./testing/harness.ts";

const user = new AsyncLocalStorage<string>();

test("each callback runs in the context of the call that supplied it, and the logger in none", async () => {
  const seen = new Set<string>();
  const record = (name: string) => (): string => {
    seen.add(`${name} ${user.getStore()}`);
    return "token";
  };
  const span = {
    spanContext: () => ({ traceId: "", spanId: "", traceFlags: 0 }),
    setStatus: () => undefined,
    end: (): void => undefined,
  };
  const { zk, server, run } = await user.run("ann", () =>
    startHarness({
      onSessionEvent: record("option"),
      logger: { debug: record("logger"), info: record("logger"), warn: record("logger") },
      tracer: { startSpan: (name) => (name === "sync" ? { ...span, end: record("span") } : span) },
    }),
  );
  const shared = (event: { path: string }): string => record(`one-shot ${event.path}`)();
  const calls = [
    user.run("bob", () => zk.getData("/a", { watch: shared })),
    user.run("cy", () => zk.getData("/b", { watch: shared })),
    user.run("dee", () => zk.exists("/lost", { watch: shared })),
    user.run("eve", () => zk.addWatch("/a", { listener: record("persistent") })),
    user.run("fay", () => zk.onSessionEvent(record("listener"))),
    user.run("gus", () => zk.addAuth("token", record("credential"))),
    user.run("hal", () => zk.sync("/")),
  ];
  // The virtual clock runs its callbacks in the context that advances it.
  await user.run("other", async () => {
    await Promise.all([...calls, run(1)]);
    for (const path of ["/a", "/b"]) server.last.notify(EventType.NodeDataChanged, path);
    await run(1);
    server.last.close();
    await run(1000);
    await Promise.all([zk.close(), run(1)]);
  });
  assert.deepEqual([...seen].sort(), [
    "credential gus",
    "listener fay",
    "logger undefined",
    "one-shot /a bob",
    "one-shot /b cy",
    "one-shot /lost dee",
    "option ann",
    "persistent eve",
    "span hal",
  ]);
});

test("the client's sockets and timers do not retain the context of a caller", async () => {
  const clock = new VirtualClock();
  const host = new MemoryNetwork({ clock }).host("10.0.1.1");
  const seen = new Set<string>();
  const setTimer = clock.setTimer.bind(clock);
  clock.setTimer = (...timer) => {
    seen.add(`timer ${user.getStore()}`);
    return setTimer(...timer);
  };
  const connect: typeof host.connect = (target) => {
    seen.add(`socket ${user.getStore()}`);
    return host.connect(target);
  };
  const zk = user.run("ann", () => new ZooKeeper("10.0.0.1:2181", { clock, network: { connect } }));
  const call = assert.rejects(user.run("bob", () => zk.exists("/", { timeoutMs: 1 })));
  await Promise.all([call, clock.run(10)]);
  await zk.close();
  assert.deepEqual([...seen].sort(), ["socket undefined", "timer undefined"]);
});
