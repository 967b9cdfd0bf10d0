import assert from "node:assert/strict";
import { test } from "node:test";
import { quotaLimitsPath, quotaStatsPath } from "@vivarium/core/protocol";
import { create } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

test("a hard quota holds exactly against bursts through every member, before and after a leader change", async () => {
  const ensemble = new Ensemble();
  for (const member of ensemble.members) member.settings = { enforceQuota: true };
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  const burst = (name: string, length: number) => Array.from({ length }, (_, i) => create(`/q/${name}-${i}`));
  (await ensemble.client(ensemble.leader)).sendBatch(
    create("/q"),
    ...burst("early", 5),
    create("/zookeeper/quota/q"),
    create(quotaLimitsPath("/q"), { data: "countHardLimit=20" }),
    create(quotaStatsPath("/q"), { data: "count=0,bytes=0" }),
    ...burst("late", 5),
  );
  await ensemble.settle();
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  const clients = [];
  for (const member of ensemble.up) clients.push(await ensemble.client(member));
  for (const [index, client] of clients.entries()) client.sendBatch(...burst(`by-${index}`, 50));
  await ensemble.settle();
  for (const { tree } of ensemble.up) assert.equal(1 + tree.nodes.descendants(tree.nodes.findPath("/q")), 20);
  await ensemble.end();
});
