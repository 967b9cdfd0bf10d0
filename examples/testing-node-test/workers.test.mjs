// Testing with node:test. Run it with `node --test examples/testing-node-test/*.test.mjs`.
import assert from "node:assert/strict";
import { serverTest } from "@vivarium/testkit/node-test";
import { register, workers } from "./workers.mjs";

// Each test gets a new server and a client. With virtual time, tests do not wait for real timeouts.
const test = serverTest({ time: "virtual" });

test("lists registered workers by name", async ({ server, client }) => {
  await server.seed({ workers: null });
  await register(client, "grace");
  await register(client, "ada");
  assert.deepEqual(await workers(client), ["ada", "grace"]);
});

test("registers a worker only once when the response is lost", async ({ server }) => {
  // Without write resolution, the outcome of the create is unknown, as it is on Apache ZooKeeper.
  const client = await server.connect({ resolveWrites: false });
  await server.seed({ workers: null });
  server.dropNextReply("create");
  // The client backs off before it reconnects, so virtual time must advance.
  await server.advanceUntil(register(client, "ada"));
  assert.deepEqual(await workers(client), ["ada"]);
});

test("removes a worker whose session has expired", async ({ server }) => {
  await server.seed({ workers: null });
  const worker = await server.connect({ sessionTimeoutMs: 30_000 });
  await register(worker, "ada");
  server.pause();
  await server.advance(35_000);
  assert.deepEqual(server.dump(), { "/workers": null });
});

test("keeps a worker registered across a server crash", async ({ server, client }) => {
  await server.seed({ workers: null });
  await register(client, "ada");
  await server.kill();
  const known = workers(client);
  await server.restart();
  assert.deepEqual(await server.advanceUntil(known), ["ada"]);
});
