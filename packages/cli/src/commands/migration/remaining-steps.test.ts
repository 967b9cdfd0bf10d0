import assert from "node:assert/strict";
import { test } from "node:test";
import { remainingSteps } from "./remaining-steps.ts";

/** Lower case is an observer, and "?" a member that did not report its version. */
const VERSIONS: Readonly<Record<string, string>> = { A: "3.9.6-abc", V: "3.9.5-vivarium-1.0.0" };

for (const { others, isBack = false, hasFastFailover = false, expected } of [
  { others: "VV", expected: /^No other member runs Apache ZooKeeper\.\n.*set fastFailover=true on every/ },
  { others: "VV", hasFastFailover: true, expected: /^No other member runs Apache ZooKeeper\.$/ },
  { others: "Vv", expected: /^No other member runs Apache ZooKeeper\.$/ },
  { others: "", expected: /^No other member runs Apache ZooKeeper\.$/ },
  { others: "VA", expected: /^Next, run the same command on server 3 at zk3:2181\.$/ },
  { others: "V?", expected: /^Check whether server 3 still runs Apache ZooKeeper.*\nOnce no member .*fastFailover/ },
  { others: "AA", isBack: true, expected: /^No other member runs Vivarium\.$/ },
]) {
  test(`the steps after a migration with ${JSON.stringify({ others, isBack, hasFastFailover })}`, () => {
    const [self, ...rest] = [...`V${others}`].map((key, index) => ({
      id: index + 1,
      role: key === "v" ? ("observer" as const) : ("participant" as const),
      client: `zk${index + 1}:2181`,
      state: "follower",
      version: VERSIONS[key.toUpperCase()] ?? null,
    }));
    assert.ok(self !== undefined);
    assert.match(remainingSteps({ self, others: rest }, { isBack, hasFastFailover }).join("\n"), expected);
  });
}
