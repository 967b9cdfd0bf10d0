import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { queryObjects } from "node:v8";
import { ConnectionWrapper } from "@vivarium/core/runtime";
import { ChainFilter } from "./chain-filter.ts";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";

/** Counts, after a garbage collection, the objects that only a handshake needs. It wraps the connection to confine exceptions. */
const countHandshakeObjects = (): number =>
  queryObjects(ChainFilter, { format: "count" }) + queryObjects(ConnectionWrapper, { format: "count" });

test("an established connection does not keep the objects of its handshake", async (t) => {
  const port = await SecurePort.open({ ...clientSettings, ioThreads: 0 });
  t.after(() => port.close());
  const before = countHandshakeObjects();
  for (let count = 0; count < 10; count++) {
    const client = port.connect("bob.pem").on("error", () => {});
    client.write("hello");
    await once(client, "data");
  }
  await nextTurn();
  const added = countHandshakeObjects() - before;
  assert.ok(added < 10, `10 connections keep ${added} objects`);
});
