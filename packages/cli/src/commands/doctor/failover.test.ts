import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "@vivarium/server/internal/config";
import { examineLiveFailover, failoverAdvisories } from "./failover.ts";

for (const { description, metrics, isSuggested } of [
  { description: "three voters with long timeouts", metrics: { quorum_size: 3, fast_failover: 0 }, isSuggested: true },
  {
    description: "three voters with short timeouts",
    metrics: { quorum_size: 3, fast_failover: 1 },
    isSuggested: false,
  },
  { description: "two voters", metrics: { quorum_size: 2, fast_failover: 0 }, isSuggested: false },
  { description: "an Apache server", metrics: { quorum_size: 3 }, isSuggested: false },
]) {
  test(`fastFailover is ${isSuggested ? "" : "not "}suggested for ${description}`, () => {
    const { findings, advisories } = examineLiveFailover([{ name: "a", metrics: new Map(Object.entries(metrics)) }]);
    assert.deepEqual([findings.length, advisories?.length], [0, isSuggested ? 1 : 0]);
  });
}

for (const { voters, fastFailover, isSuggested } of [
  { voters: 3, fastFailover: false, isSuggested: true },
  { voters: 3, fastFailover: true, isSuggested: false },
  { voters: 2, fastFailover: false, isSuggested: false },
]) {
  test(`a zoo.cfg with ${voters} voters and fastFailover=${fastFailover} gets ${isSuggested ? "an" : "no"} advisory`, () => {
    const servers = Array.from({ length: voters }, (_, index) => [`server.${index + 1}`, `zk${index + 1}:2888:3888`]);
    const settings = { dataDir: "/data", clientPort: 2181, initLimit: 10, syncLimit: 5, fastFailover };
    const overrides = [...Object.entries(settings), ...servers].map(([name, value]) => ({
      name: String(name),
      value: String(value),
    }));
    const { config } = parseConfig({ overrides, myid: { file: "/data/myid", text: "1" } });
    assert.equal(failoverAdvisories(config, "zoo.cfg").length, isSuggested ? 1 : 0);
  });
}
