import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchReplayBudget } from "./watch-replay-budget.ts";

const MIB = 1 << 20;

for (const [historyBytes, finishing] of [
  [MIB, 64],
  [32 * MIB, 128],
] as const) {
  test(`with a history of ${historyBytes} bytes, ${finishing} of 1,000 interleaved replays finish, and the others cost nothing`, () => {
    const budget = new WatchReplayBudget(historyBytes, () => 0);
    let connections = Array.from({ length: 1000 }, () => ({}));
    for (let pagesLeft = 4; pagesLeft > 0; pagesLeft--) {
      connections = connections.filter((connection) => budget.admit(connection, pagesLeft * MIB));
      for (const connection of connections) budget.charge(connection, 1.01 * MIB);
      assert.equal(connections.length, finishing);
    }
  });
}

test("free replays do not keep the budget from refilling", () => {
  let nowMs = 0;
  const budget = new WatchReplayBudget(0, () => nowMs);
  while (budget.admit({}, MIB));
  const greedy = {};
  for (let left = 1000; left > 0; left--) if (budget.admit(greedy, 1000)) budget.charge(greedy, MIB);
  nowMs += 100;
  assert.ok(budget.admit({}, MIB));
});
