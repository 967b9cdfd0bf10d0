import assert from "node:assert/strict";
import { test } from "node:test";
import { SessionIds } from "../../sessions/index.ts";
import { LearnerSessions } from "./learner-sessions.ts";

test("a session is reported in each periodic ping response until the leader has responded to its revalidation", () => {
  const sessions = new LearnerSessions({
    tickTimeMs: 2000,
    ids: new SessionIds({ first: 1n, isTaken: () => false }),
    sendRevalidate() {},
    whenApplied: (action) => action(),
  });
  sessions.resume({ id: 7n, timeoutMs: 4000, nowMs: 0 }, () => {});
  const reported = [{ sessionId: 7n, timeOut: 4000 }];
  assert.deepEqual([sessions.takeTouches(0), sessions.takeTouches(1000)], [reported, reported]);
  sessions.revalidated({ sessionId: 7n, valid: true, zxid: -1 });
  assert.deepEqual([sessions.takeTouches(2000), sessions.takeTouches(3000)], [reported, []]);
});
