import assert from "node:assert/strict";
import { test } from "node:test";
import { DigestComparison, type DigestVerdict, digestVerdict } from "./digest-comparison.ts";
import { majority } from "./quorum-verifier.ts";

const quorums = (voters: number[], next?: number[]) => ({
  id: 1,
  committed: majority(voters),
  proposed: next === undefined ? null : majority(next),
});
const threeVoters = quorums([1, 2, 3]);

/** Verdicts from the view of server 1, whose digest is 7. `digests` is keyed by server ID. */
const verdicts: readonly [string, ReturnType<typeof quorums>, digests: Record<number, number>, DigestVerdict][] = [
  ["all agree", threeVoters, { 1: 7, 2: 7, 3: 7 }, "confirmed"],
  ["a quorum agrees with this server", threeVoters, { 1: 7, 2: 7, 3: 8 }, "confirmed"],
  ["a quorum agrees on a different digest", threeVoters, { 1: 7, 2: 8, 3: 8 }, "outvoted"],
  ["a quorum agreed before this server reported", threeVoters, { 2: 8, 3: 8 }, "outvoted"],
  ["all differ", threeVoters, { 1: 7, 2: 8, 3: 9 }, "disputed"],
  ["one other server differs and the third does not report", threeVoters, { 1: 7, 2: 8 }, "disputed"],
  ["only an observer agrees with the differing server", threeVoters, { 1: 7, 2: 8, 4: 8 }, "disputed"],
  ["the leader misreports its digest", threeVoters, { 1: 8, 2: 8 }, "disputed"],
  ["one member is listed twice", threeVoters, { 2: 8 }, "disputed"],
  ["no other server reports", threeVoters, { 1: 7 }, "unknown"],
  ["this server is the only voter", quorums([1]), { 1: 7 }, "unknown"],
  ["only the old membership has a quorum", quorums([1, 2, 3], [1, 2, 3, 4, 5]), { 1: 7, 2: 8, 3: 8 }, "disputed"],
];

for (const [description, membership, digests, expected] of verdicts) {
  test(`the verdict is ${expected} when ${description}`, () => {
    const reports = Object.entries(digests).map(([id, digest]) => ({ serverId: Number(id), digest: BigInt(digest) }));
    assert.equal(digestVerdict(7n, [...reports, ...reports], membership), expected);
  });
}

const request = { type: "request", zxid: 5, witnesses: [1, 2, 3] } as const;
const report = (serverId: number, digest: bigint | null, zxid = 5) =>
  ({ type: "report", serverId, zxid, digest }) as const;

function startComparison(): DigestComparison {
  const machine = new DigestComparison({ membership: threeVoters, intervalMs: 100, timeoutMs: 1000 });
  assert.deepEqual(machine.step(request, 0), [{ type: "start", zxid: 5 }]);
  return machine;
}

const endings = [
  ["a quorum agrees", [report(2, 7n)], 0, [1, 2]],
  ["all have reported", [report(2, 8n), report(3, null)], 0, [1, 2]],
  ["the last member disconnects", [report(2, 8n), { type: "disconnected", serverId: 3 }], 0, [1, 2]],
  [
    "the timeout expires, ignoring invalid reports",
    [report(2, 7n, 4), report(9, 7n), report(1, 7n), request],
    1000,
    [1],
  ],
] as const;

for (const [description, inputs, tickMs, reporters] of endings) {
  test(`a comparison ends when ${description}`, () => {
    const machine = startComparison();
    const outputs = [report(1, 7n), ...inputs].flatMap((input) => machine.step(input, 0));
    outputs.push(...machine.step({ type: "tick" }, tickMs));
    assert.deepEqual(
      outputs.map((output) => output.type === "results" && output.reports.map(({ serverId }) => serverId)),
      [reporters],
    );
  });
}

for (const [scanMs, pauseMs] of [
  [1, 100],
  [50, 500],
] as const) {
  test(`after a scan of ${scanMs} ms the next comparison waits ${pauseMs} ms`, () => {
    const machine = startComparison();
    machine.step(report(1, 7n), scanMs);
    machine.step(report(2, 7n), scanMs);
    assert.deepEqual(machine.step(request, scanMs + pauseMs - 1), []);
    assert.deepEqual(machine.step(request, scanMs + pauseMs), [{ type: "start", zxid: 5 }]);
  });
}

test("the pause between comparisons ends early for a member that has not been queried yet, but not for one that only reconnects", () => {
  const machine = new DigestComparison({ membership: threeVoters, intervalMs: 100, timeoutMs: 1000 });
  const isCompared = (other: number) => {
    const outputs = machine.step({ ...request, witnesses: [1, other] }, 0);
    machine.step(report(1, 7n), 0);
    machine.step(report(other, 8n), 0);
    return outputs.length > 0;
  };
  assert.deepEqual([2, 2, 3, 2, 3].map(isCompared), [true, false, true, false, false]);
});
