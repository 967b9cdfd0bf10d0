import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, IncomingMessage, ServerResponse } from "node:http";
import { type AddressInfo, connect, Socket } from "node:net";
import { test } from "node:test";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { Hono } from "hono";
import { chargeResponses } from "./charge-responses.ts";
import { startAdminFixture } from "./testing/admin-fixture.ts";

test("a caller that does not read a large response is disconnected when the memory budget is exceeded", {
  timeout: 60_000,
}, async (t) => {
  const budget = new MemoryBudget(1 << 20);
  const router = new Hono<{ Bindings: HttpBindings }>().use(chargeResponses(budget));
  router.get("/", (c) => c.body(new Uint8Array(32 << 20)));
  const server = createServer(getRequestListener(router.fetch, { overrideGlobalObjects: false })).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  const caller = connect((server.address() as AddressInfo).port, "127.0.0.1").on("error", () => {});
  t.after(() => {
    caller.destroy();
    server.close();
  });
  caller.pause().write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  const [socket] = await once(server, "connection");
  await new Promise((resolve) => socket.once("close", resolve));
  assert.deepEqual([budget.shedCountOf("admin"), budget.usedBytes], [1, 0]);
});

test("admin commands are charged to the server's budget, and probes are answered when it is exhausted", async (t) => {
  const fixture = await startAdminFixture(t, { memoryLimit: "0", bufferMemoryLimit: "1000" });
  await assert.rejects(fixture.request("/commands/ruok"));
  assert.equal(fixture.server.status().budget.shedCountOf("admin"), 1);
  assert.equal((await fixture.request("/livez")).status, 200);
});

test("callers in one IPv6 /64 network count as one owner", async () => {
  const budget = new MemoryBudget(1);
  const owners: unknown[] = [];
  budget.onShed = ({ owner }) => owners.push(owner);
  const router = new Hono<{ Bindings: HttpBindings }>().use(chargeResponses(budget));
  for (const value of ["2001:db8:1:2::a", "2001:db8:1:2::b"]) {
    const incoming = new IncomingMessage(Object.defineProperty(new Socket(), "remoteAddress", { value }));
    await router.request("/", {}, { incoming, outgoing: new ServerResponse(incoming) });
  }
  assert.deepEqual(owners, ["2001:db8:1:2::", "2001:db8:1:2::"]);
});
