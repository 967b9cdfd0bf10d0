import assert from "node:assert/strict";
import { test } from "node:test";
import { digestFromBigInt, ErrorCode, makeZxid, OpCode, type TxnBody } from "@vivarium/core/protocol";
import { DataTree } from "../data-tree.ts";
import { judgeMismatches } from "./judge-mismatches.ts";

const session: TxnBody = { type: OpCode.createSession, timeOut: 1 };

/**
 * Replays transactions whose digests are right (+), wrong (-), absent (0), or wrong on an error record (e). Between
 * them, a log file starts (|), an epoch starts that may follow a gap (/), an alarm opens (!), or one is closed (=).
 * The log replay may start from a fuzzy snapshot that ends (s) with a digest that the tree does not have.
 * @returns the numbers of unresolved mismatches and of wrong digests, and whether there may be a gap
 */
function replay(history: string): [unresolved: number, wrongDigests: number, isGap: boolean] {
  const txns: { kind: string; zxid: number }[] = [];
  const marks: { kind: string; zxid: number }[] = [];
  let [epoch, counter] = [1, 0];
  for (const kind of history) {
    if (kind === "/") [epoch, counter] = [epoch + 1, 0];
    if ("+-0e".includes(kind)) txns.push({ kind, zxid: makeZxid(epoch, ++counter) });
    else marks.push({ kind, zxid: makeZxid(epoch, counter) });
  }
  const before = (mark: string) => marks.filter(({ kind }) => kind === mark).map(({ zxid }) => zxid);
  const options = { extendedTypes: false, emulate353Ttl: false, digest: true };
  const treeDigest = new DataTree(options).digest();
  const tree = new DataTree({ ...options, acceptedDigest: { zxid: before("=")[0] ?? 0, treeDigest } });
  for (const zxid of before("s")) tree.digests.expect({ zxid, treeDigest: 1n }, 0);
  for (const { kind, zxid } of txns) {
    const body: TxnBody = kind === "e" ? { type: OpCode.error, err: ErrorCode.NONODE } : session;
    const digest = kind === "0" ? null : digestFromBigInt(kind === "+" ? treeDigest : 1n);
    tree.apply({ header: { clientId: 1n, cxid: 0, zxid, time: 0, type: body.type }, body, digest });
  }
  const evidence = { logStarts: before("|").map((zxid) => zxid + 1), alarmZxid: before("!")[0] };
  const boundaries = before("/").map((zxid) => ({ next: zxid + 1 }));
  const verdict = judgeMismatches(tree.digests.mismatchRuns, evidence, boundaries);
  return [verdict.unresolvedCount, verdict.wrongDigestCount, verdict.gapBefore !== undefined];
}

const histories: readonly [about: string, history: string, verdict: ReturnType<typeof replay>][] = [
  ["absent digests and digests on error records are not mismatches", "+0e+", [0, 0, false]],
  ["a later match in the same file and epoch resolves mismatches", "+|--0+-+", [0, 3, false]],
  ["a log that matches overrules the digest of a snapshot that was restored without its log", "++s", [0, 0, false]],
  ["the log also overrules it if the snapshot ends at an error record", "+es", [0, 0, false]],
  ["the digest of a snapshot counts if the log does not match either", "+-s", [1, 0, false]],
  ["the digest of a snapshot counts if the log has none", "00s", [1, 0, false]],
  ["a match in another file resolves nothing", "+-|+", [1, 0, false]],
  ["a match in another epoch resolves nothing", "+-/+", [1, 0, false]],
  ["a match that was logged after the alarm opened resolves nothing", "-+-!+", [1, 1, false]],
  ["a resolved mismatch does not resolve an earlier one", "-|+-+", [1, 1, false]],
  ["a closed alarm resolves the mismatches before it", "+/--e=", [0, 0, false]],
  ["a closed alarm resolves no later mismatch", "+/--=--", [2, 0, false]],
  ["digests that stop matching at an epoch may show a gap", "++/--", [2, 0, true]],
  ["digests that stop matching at the first digest of an epoch may show a gap", "++/0--", [2, 0, true]],
  ["another leader's match does not rule out a gap", "++/--/+", [2, 0, true]],
  ["an earlier mismatch does not hide a gap", "-|+/--", [3, 0, true]],
  ["digests that all match show no gap", "++/++", [0, 0, false]],
  ["one mismatch at the end shows no gap", "++/-", [1, 0, false]],
  ["digests that match again show no gap", "++/--+", [0, 2, false]],
  ["digests that stop matching before the epoch show no gap", "+-/--", [3, 0, false]],
  ["digests that stop matching within the epoch show no gap", "++/+--", [2, 0, false]],
];

for (const [description, history, verdict] of histories) {
  test(description, () => assert.deepEqual(replay(history), verdict));
}
