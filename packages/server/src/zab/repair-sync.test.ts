import assert from "node:assert/strict";
import { test } from "node:test";
import { makeZxid, parseMembership, type VersionedMembership } from "@vivarium/core/protocol";
import { Membership } from "./membership.ts";
import { RepairSync } from "./repair-sync.ts";

const PROBATION_MS = 1000;
const LAST = makeZxid(1, 7);

interface Case {
  /** The weights of the voters. Server 1 leads, server 2 has lost its epochs, and the last server is down. */
  readonly weights: readonly number[];
  readonly mayChange?: boolean;
  readonly proposed?: readonly number[];
  readonly hasOracle?: boolean;
}

function weighted(weights: readonly number[], version: number): VersionedMembership {
  const lines = weights.map((weight, at) => `server.${at + 1}=s${at + 1}:2888:3888\nweight.${at + 1}=${weight}`);
  const group = `group.1=${weights.map((_, at) => at + 1).join(":")}`;
  const parsed = parseMembership([...lines, group, `version=${version}`].join("\n"));
  assert.ok(!("problem" in parsed));
  return parsed;
}

function repairSync({ weights, mayChange = false, proposed, hasOracle = false }: Case): RepairSync {
  const next = proposed && weighted(proposed, 2);
  return new RepairSync({
    nowMs: 0,
    probationMs: PROBATION_MS,
    membership: new Membership({ id: 2, active: weighted(weights, 1), next, mayChange, hasOracle }),
    leader: 1,
    mayHaveForgottenEpoch: () => true,
    votersNotReporting: () => [weights.length],
  });
}

const cases: readonly (Case & { readonly waits: boolean })[] = [
  { weights: [10, 1, 1], waits: false },
  { weights: [10, 1, 1], mayChange: true, waits: false },
  { weights: [3, 1, 1, 1], mayChange: true, waits: false },
  { weights: [10, 1, 1], mayChange: true, proposed: [1, 1, 1], waits: true },
  { weights: [10, 1, 1], hasOracle: true, waits: true },
  { weights: [1, 0, 1, 1], waits: false },
  { weights: [1, 0, 1, 1], mayChange: true, waits: true },
  { weights: [1, 1, 10, 1], waits: false },
  { weights: [10, 1, 10, 10], waits: false },
  { weights: [10, 1, 10, 10, 10], waits: true },
  { weights: [1, 1, 1, 1], waits: true },
  { weights: [1, 1, 1, 1, 1], waits: true },
];

for (const { waits, ...ensemble } of cases) {
  test(`a member without its epochs ${waits ? "waits" : "does not wait"}: ${JSON.stringify(ensemble)}`, () => {
    const sync = repairSync(ensemble);
    assert.equal(sync.onPing(LAST, LAST - 1, 100), false, "it always needs the leader's last proposal");
    assert.equal(sync.probation(100), null);
    assert.equal(sync.onPing(LAST, LAST, 300), !waits);
    assert.deepEqual(sync.probation(300), waits ? { voters: [ensemble.weights.length], remainingMs: 700 } : null);
    assert.equal(sync.onPing(LAST, LAST, PROBATION_MS), true);
  });
}
