import assert from "node:assert/strict";
import { test } from "node:test";
import { ProcessEnsemble } from "@vivarium/test-support/processes";
import { requestStop } from "../../stop-requests.ts";

test("SIGTERM makes a leader look for a successor before it stops", async (t) => {
  const members = await ProcessEnsemble.forTest(t, [1], ["standaloneEnabled=false"]);
  members.configure(1, { 1: "participant" });
  const server = members.start(1);
  assert.equal(await server.waitForRole(), "leader");
  const outputBefore = server.output.length;
  assert.deepEqual(await server.stop({ request: requestStop }), { code: 0, signal: null });
  assert.match(server.output.slice(outputBefore), /no follower can take over as leader.*stopped/s);
});
