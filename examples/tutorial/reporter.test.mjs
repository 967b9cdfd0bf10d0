import assert from "node:assert/strict";
import { serverTest } from "@vivarium/testkit/node-test";
import { startReporter } from "./reporter.mjs";

const test = serverTest({ time: "virtual" });

test("the standby takes over after a session expiry", async ({ server }) => {
  const clientOfA = await server.connect();
  const a = await startReporter(clientOfA, "a");
  const b = await startReporter(await server.connect(), "b");
  await a.writeReport();
  await b.writeReport();
  assert.equal(server.node("/report").data, "written by a");

  await server.expireSession(clientOfA);
  await server.advance(5000);

  assert.deepEqual([a.status().isLeader, b.status().isLeader], [false, true]);
  await b.writeReport();
  await a.writeReport();
  assert.equal(server.node("/report").data, "written by b");

  await b.close();
  await server.advance(1000);
  assert.equal(a.status().isLeader, true, "a has rejoined in a new session");
  await a.close();
});
