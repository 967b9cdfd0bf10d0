/** Any client can store long names and deep paths. What the gateway does with them must stay bounded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readWindow } from "./name-window.ts";
import { startGateway } from "./testing/gateway-fixture.ts";
import { visiblePaths } from "./visible-paths.ts";

test("a window of very long names ends early", async (t) => {
  const zk = await (await startGateway(t)).server.connect();
  for (let index = 0; index < 20; index++) await zk.create(`/${index}${"x".repeat(900_000)}`);
  const { isLast } = await readWindow(zk, "/", { from: "", count: 100, reserveMemory() {} });
  assert.equal(isLast, false);
});

test("the nearest ancestor of a deep, missing path is found with few reads", async (t) => {
  const zk = await (await startGateway(t)).server.connect();
  const path = "/a".repeat(500);
  const { mock } = t.mock.method(zk, "getData");
  assert.deepEqual(await visiblePaths(zk, [path]), [path]);
  assert.ok(mock.callCount() < 20, `${mock.callCount()} reads`);
});

test("a long search text, which would be compared with every path, is refused", async (t) => {
  const { send } = await startGateway(t);
  assert.equal((await send("GET", `/v1/ensemble/clients?search=${"a".repeat(251)}`)).status, 400);
});
