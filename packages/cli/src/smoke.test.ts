/** Runs the bundled command as real processes. `npm run test:integration` has the thorough tests of that kind. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@vivarium/client";
import { ProcessEnsemble } from "@vivarium/test-support/processes";

const IDS = [1, 2, 3];

test("three servers elect a leader, and keep a write when it is killed", { timeout: 120_000 }, async (t) => {
  // The followers notice the kill from their closed connections, so no timeout needs to be short.
  const ensemble = await ProcessEnsemble.forTest(t, IDS, ["tickTime=2000"]);
  for (const id of IDS) ensemble.configure(id, { 1: "participant", 2: "participant", 3: "participant" });
  await Promise.all(IDS.map((id) => ensemble.start(id).waitForRole()));
  const writer = await connect(ensemble.hosts(...IDS));
  await writer.create("/smoke", "kept").finally(() => writer.close());

  await ensemble.kill((await ensemble.leader()).id);

  const reader = await connect(ensemble.hosts((await ensemble.leader()).id));
  const { data } = await reader.getData("/smoke").finally(() => reader.close());
  assert.equal(String(data), "kept");
});
