/**
 * A bug in the code that drives the state machines stops the server. The transcripts cover protocol errors of peers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CommittedLog } from "./committed-log.ts";
import { Proposals } from "./proposals.ts";
import { membershipOf } from "./testing/membership-of.ts";
import { testEntry } from "./testing/test-entry.ts";
import { runTranscript } from "./testing/transcript.ts";

/** A leader of an ensemble of one that has proposed 2.1. */
const LEADER =
  "leader id=1 voters=1 last=1.2 accepted=1\nstart\nacceptedEpochStored 2\ncurrentEpochStored 2\npropose 2.1";

for (const { mistake, act, message } of [
  {
    mistake: "a transaction is committed twice",
    act: () => new CommittedLog(5).add(5, testEntry(5)),
    message: /committed in zxid order/,
  },
  {
    mistake: "the bytes of another transaction are committed",
    act: () => new CommittedLog(5).add(6, testEntry(7)),
    message: /that is committed carries its zxid: expected 0x6, but its header says 0x7/,
  },
  {
    mistake: "the bytes of another transaction are proposed",
    act: () => new Proposals(membershipOf([1])).push({ zxid: 6, entry: testEntry(7) }),
    message: /that is proposed carries its zxid/,
  },
  {
    mistake: "the log reports a flush beyond the last proposal",
    act: () => runTranscript(`${LEADER}\nflushed 2.2`),
    message: /logs only what it has proposed/,
  },
  {
    mistake: "the tree applies an uncommitted transaction",
    act: () => runTranscript(`${LEADER}\napplied 2.1`),
    message: /applies only what is committed/,
  },
]) {
  test(`an assertion fails if ${mistake}`, () => {
    assert.throws(act, { name: "InvariantError", message });
  });
}
