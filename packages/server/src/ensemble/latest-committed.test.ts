import assert from "node:assert/strict";
import { test } from "node:test";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

test("a member confirms the latest committed zxid only while it can reach its leader", async (t) => {
  const ensemble = await Ensemble.start();
  t.after(() => ensemble.end());
  const { leader, followers } = ensemble;
  const [connected, partitioned] = followers as [Member, Member];
  ensemble.isolate(partitioned);
  await ensemble.client(leader);
  const servers = [leader, connected, partitioned].map(
    ({ peer }) => peer.status().server ?? assert.fail("not serving"),
  );
  const latest = servers[0]?.lastProcessedZxid;
  let responses: (number | null)[] = [];
  void Promise.all(servers.map((server) => server.latestCommitted())).then((all) => {
    responses = all;
  });
  await ensemble.until("all members have responded", () => responses.length > 0);
  assert.deepEqual(responses, [latest, latest, null]);
});
