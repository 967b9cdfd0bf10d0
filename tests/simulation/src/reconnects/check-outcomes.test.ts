import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, OpCode, type Zxid } from "@vivarium/core/protocol";
import { CommittedHistory } from "../checkers/committed-history.ts";
import type { CommittedTxn } from "../checkers/committed-txn.ts";
import type { Call, Outcome, Transmission } from "./calls.ts";
import { checkOutcomes } from "./check-outcomes.ts";
import { nodeAt, statOf } from "./expected-result.ts";

const SESSION = 1n;
const OTHER_SESSION = 2n;
const FAILED = { type: OpCode.error, errorCode: ErrorCode.NONODE };
/** Two writes of one session fail in the same way, at zxids 3 and 5. Another session creates /a in between. */
const LOG: readonly Partial<CommittedTxn>[] = [
  { type: OpCode.createSession },
  { type: OpCode.createSession, sessionId: OTHER_SESSION },
  { ...FAILED, cxid: 7 },
  { sessionId: OTHER_SESSION, effects: [{ kind: "create", path: "/a", data: "", owner: 0n }] },
  { ...FAILED, cxid: 9 },
];

/** Returns the rules that are violated if a read saw zxid 4, and the next call was sent as `sent` and rejected. */
function violatedRules(sent: Pick<Transmission, "xid" | "committedZxid" | "replyZxid">): string[] {
  const rules: string[] = [];
  const history = new CommittedHistory(({ rule }) => void rules.push(rule));
  const defaults = { sessionId: SESSION, cxid: 0, type: OpCode.create, time: 0, errorCode: ErrorCode.OK, atMs: 0 };
  for (const txn of LOG) {
    const after: Zxid = history.lastZxid;
    const complete = {
      ...defaults,
      effects: [],
      deletedEphemerals: [],
      digest: null,
      isResumption: false,
      zxid: after + 1,
      ...txn,
    };
    history.recordApplied("s1", complete, after);
  }
  const ended = (outcome: Outcome) => ({
    committedZxid: 2,
    completion: { outcome, sessionId: SESSION, atMs: 0, committedZxid: history.lastZxid, callCount: 2 },
  });
  const node = nodeAt(history, "/a", 4);
  assert.ok(node !== null);
  const value = { data: null, stat: statOf(node, history) };
  const calls: Call[] = [
    { name: "c1.1", kind: "getData", path: "/a", ...ended({ kind: "succeeded", value }) },
    {
      name: "c1.2",
      kind: "write",
      parts: [{ kind: "delete", path: "/missing" }],
      isMulti: false,
      transmissions: [{ connection: 1, sessionId: SESSION, atMs: 0, ...sent }],
      ...ended({ kind: "rejected", code: ErrorCode.NONODE, index: 0 }),
    },
  ];
  checkOutcomes(calls, history, { ordersUnknownWrites: true, mayThrottle: false });
  return rules;
}

const LATER_WRITE = ["a read sees no later write"];
const UNTRUE = ["a reported outcome is true"];

for (const [name, xid, committedZxid, replyZxid, expected] of [
  ["its reply names the second failure", 9, 2, 5, []],
  ["it was resolved and has the xid of the second failure", 9, 2, null, []],
  ["its reply names the first failure", 7, 2, 3, LATER_WRITE],
  ["it was resolved and has the xid of the first failure", 7, 2, null, LATER_WRITE],
  ["it was resolved and has the xid of neither failure", 8, 2, null, UNTRUE],
  ["its xid was logged only before it was sent", 7, 3, null, UNTRUE],
] as const) {
  test(`a rejected write is matched to its own transaction if ${name}`, () => {
    assert.deepEqual(violatedRules({ xid, committedZxid, replyZxid }), expected);
  });
}
