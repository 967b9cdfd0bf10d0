import assert from "node:assert/strict";
import { test } from "node:test";
import { ensembleProblems, toneOfServer, uncheckedParts } from "./problems.ts";

const full = (limit: string, loadBytes = 3) => ({
  [`zk_${limit}_client_load_bytes`]: loadBytes,
  [`zk_${limit}_client_headroom_bytes`]: 1,
});
const BUDGET = [full("budget"), full("budget", 4), full("budget")];

for (const { about, all, serving = all.length, expected } of [
  { about: "a full budget", all: BUDGET, expected: /^If Server 2 stops, .* its connections and watches\./ },
  { about: "a full share of the heap", all: [full("heap"), full("heap"), full("heap")], expected: /for its watches\./ },
  { about: "enough memory", all: [full("budget", 2), full("budget", 2), full("budget", 2)] },
  { about: "an Apache member", all: [...BUDGET, {}] },
  { about: "a member that does not answer mntr", all: BUDGET, serving: 4 },
]) {
  test(`the overview ${expected ? "warns" : "does not warn"} of a failover with ${about}`, () => {
    const servers = Array.from({ length: serving }, (_, i) => ({ id: i + 1, client: `zk${i}:2181`, isServing: true }));
    const metrics = all.map((values, i) => ({ id: i + 1, client: `zk${i}:2181`, metrics: values }));
    const problems = ensembleProblems({ servers, problems: [] }, { servers: metrics });
    assert.match(problems.map(({ text }) => text).join(), expected ?? /^$/);
  });
}

for (const [state, isServing, tone] of [
  ["leader", true, "primary"],
  ["follower", true, ""],
  ["unknown", false, ""],
  ["no answer", false, "danger"],
] as const) {
  test(`a server in the state "${state}" has the tone "${tone}"`, () => {
    assert.equal(toneOfServer({ state, isServing }), tone);
  });
}

test("a server without metrics and a queue without counts are listed as not checked", () => {
  const servers = [1, 2].map((id) => ({ id, client: `zk${id}:2181`, isServing: true, metrics: {} }));
  const queue = { path: "/q", items: null, running: null, dead: 0, stalledMs: null };
  const parts = uncheckedParts({ servers, problems: [] }, { servers: servers.slice(1) }, [queue]);
  assert.match(parts.map(({ text }) => text).join("|"), /^[^|]+ of Server 1: [^|]+\|may be stalled[^|]+$/);
});
