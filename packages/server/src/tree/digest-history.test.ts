import assert from "node:assert/strict";
import { test } from "node:test";
import { digestFromBigInt, ErrorCode, OpCode, type TxnBody } from "@vivarium/core/protocol";
import { DataTree } from "./data-tree.ts";
import { ReplayMismatches } from "./replay-mismatches.ts";

const session: TxnBody = { type: OpCode.createSession, timeOut: 1 };

/** Replays transactions 1, 2, … whose digests are right (+), wrong (-), absent (0), or wrong on an error record (e). */
function replay(digests: string) {
  const mismatches = new ReplayMismatches();
  const tree = new DataTree({
    extendedTypes: false,
    emulate353Ttl: false,
    digest: true,
    onDigestMismatch: mismatches.add,
  });
  for (const [index, kind] of [...digests].entries()) {
    const body: TxnBody = kind === "e" ? { type: OpCode.error, err: ErrorCode.NONODE } : session;
    const digest = kind === "0" ? null : digestFromBigInt(kind === "+" ? tree.digest() : 1n);
    tree.apply({ header: { clientId: 1n, cxid: 0, zxid: index + 1, time: 0, type: body.type }, body, digest });
  }
  return { tree, mismatches };
}

test("absent digests and digests on error records are not mismatches", () => {
  assert.equal(replay("+0e+").mismatches.count, 0);
});

/**
 * In each case, transaction 3 starts an epoch, and only the digests can show whether transactions are missing before
 * it.
 */
const gaps: readonly [about: string, digests: string, isGap: boolean][] = [
  ["stop matching at the boundary", "++--", true],
  ["stop matching at the first digest after the boundary", "++0--", true],
  ["all match", "++++", false],
  ["differ once, at the end", "++-", false],
  ["match again later", "++--+", false],
  ["stop matching before the boundary", "+---", false],
  ["stop matching after the boundary", "+++--", false],
];

for (const [description, digests, isGap] of gaps) {
  test(`digests that ${description} show ${isGap ? "a" : "no"} gap`, () => {
    const { tree, mismatches } = replay(digests);
    assert.equal(mismatches.gapBefore(tree, [{ next: 3 }]), isGap ? 3 : undefined);
  });
}
