import assert from "node:assert/strict";
import { test } from "node:test";
import { ResultsCollector, resultsText } from "./results.ts";
import { scales } from "./suite.ts";

test("results are serialized as JSON with one measurement per line", () => {
  const about = { date: "2026-01-02", machine: "m", commit: "c", scale: scales.quick };
  const targets = [
    { role: "candidate", name: "vivarium" },
    { role: "baseline", name: "Apache" },
  ] as const;
  const collector = new ResultsCollector(about, targets);
  const reads = { key: "reads", title: "reads", unit: "ops/s", better: "more" } as const;
  collector.record({ suite: "speed", role: "candidate", round: 1 }, { ...reads, value: 123_456.789 });
  collector.record({ suite: "speed", role: "baseline", round: 1 }, { ...reads, value: 2 });
  collector.draw("candidate", { plot: "memory", name: "resident", points: [[1, 1 / 3]] });
  collector.remark("speed", "the generator was busy");
  collector.remark("speed", "the generator was busy");
  const text = resultsText(collector.results);
  assert.deepEqual(JSON.parse(text), {
    ...about,
    names: { candidate: "vivarium", baseline: "Apache" },
    metrics: { reads: { title: "reads", unit: "ops/s", better: "more", suite: "speed" } },
    measurements: [
      { role: "candidate", round: 1, key: "reads", value: 123_457 },
      { role: "baseline", round: 1, key: "reads", value: 2 },
    ],
    lines: [{ plot: "memory", name: "resident", points: [[1, 0.333333]], role: "candidate" }],
    remarks: [{ suite: "speed", text: "the generator was busy" }],
  });
  assert.ok(text.includes('\n    {"role":"candidate","round":1,"key":"reads","value":123457},\n'));
});

test("a key that belongs to another suite is rejected, so that their values are never mixed", () => {
  const collector = new ResultsCollector({ date: "2026-01-02", machine: "m", commit: "c", scale: scales.quick }, []);
  const result = { key: "multi", title: "a multi", unit: "ms", better: "less", value: 1 } as const;
  collector.record({ suite: "transactions", role: "candidate", round: 1 }, result);
  assert.throws(
    () => collector.record({ suite: "speed", role: "candidate", round: 1 }, result),
    /the suites transactions and speed both use the key "multi"/,
  );
  assert.deepEqual(collector.recorded("candidate", "multi"), [1]);
});
