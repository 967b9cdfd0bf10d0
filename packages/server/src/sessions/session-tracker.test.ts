import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode } from "@vivarium/core/protocol";
import { SessionIds } from "./session-ids.ts";
import { OWN_CLIENTS, SessionTracker } from "./session-tracker.ts";

const tickTimeMs = 1000;
const createTracker = () =>
  new SessionTracker({ tickTimeMs, ids: new SessionIds({ first: 0x1000n, isTaken: () => false }) });

for (const { name, timeoutMs, touchedMs, aliveAtMs, goneByMs } of [
  { name: "never touched", timeoutMs: 4000, touchedMs: [], aliveAtMs: 4000, goneByMs: 5000 },
  { name: "created between ticks", timeoutMs: 4500, touchedMs: [], aliveAtMs: 4500, goneByMs: 5500 },
  { name: "touched once", timeoutMs: 4000, touchedMs: [3500], aliveAtMs: 7500, goneByMs: 8500 },
  { name: "touched often", timeoutMs: 2000, touchedMs: [500, 1500, 2500, 3500], aliveAtMs: 5500, goneByMs: 6500 },
]) {
  test(`a session expires within one tick after its timeout, counted from its last touch: ${name}`, () => {
    const tracker = createTracker();
    const session = tracker.create(timeoutMs, 0);
    for (const ms of touchedMs) tracker.touch(session, timeoutMs, ms);
    assert.deepEqual(tracker.expire(aliveAtMs, 10), []);
    assert.deepEqual(tracker.expire(goneByMs, 10), [session]);
    assert.deepEqual(tracker.expire(goneByMs + 60_000, 10), [], "a session expires once");
  });
}

test("a closing session stays known, cannot be revived by a touch, and returns SESSIONEXPIRED", () => {
  const tracker = createTracker();
  const session = tracker.create(4000, 0);
  tracker.setClosing(session.id);
  assert.equal(tracker.touch(session, 4000, 100), false);
  assert.equal(tracker.check(session.id, null), ErrorCode.SESSIONEXPIRED);
  assert.equal(tracker.size, 1);
  tracker.remove(session.id);
  assert.equal(tracker.size, 0);
});

test("the first owner to be checked becomes the session's owner, and other owners get SESSIONMOVED", () => {
  const tracker = createTracker();
  const { id } = tracker.create(4000, 0);
  const [first, second] = [{}, {}];
  assert.equal(tracker.check(id, first), ErrorCode.OK);
  assert.equal(tracker.check(id, first), ErrorCode.OK);
  assert.equal(tracker.check(id, second), ErrorCode.SESSIONMOVED);
  assert.equal(tracker.check(id, null), ErrorCode.OK, "the server itself may always act for a session");
  assert.equal(tracker.check(0x9999n, first), ErrorCode.SESSIONEXPIRED);
});

test("claiming a session changes its owner, unless it is closing", () => {
  const tracker = createTracker();
  const { id } = tracker.create(4000, 0);
  const learner = {};
  const resumption = { id, timeoutMs: 6000, nowMs: 100 };
  assert.equal(tracker.claim({ ...resumption, owner: learner })?.timeoutMs, 6000);
  assert.equal(tracker.check(id, OWN_CLIENTS), ErrorCode.SESSIONMOVED);
  tracker.resume(resumption, (session) => assert.equal(session, tracker.get(id)));
  assert.equal(tracker.check(id, learner), ErrorCode.SESSIONMOVED);
  tracker.setClosing(id);
  assert.equal(tracker.claim({ ...resumption, owner: learner }), null);
  tracker.resume({ ...resumption, id: 0x9999n }, (session) => assert.equal(session, "expired"));
});

test("many sessions that are due together are returned in batches", () => {
  const tracker = createTracker();
  for (let i = 0; i < 25; i++) tracker.create(1000, 0);
  const sizes = [tracker.expire(3000, 10), tracker.expire(3000, 10), tracker.expire(3000, 10)].map((s) => s.length);
  assert.deepEqual(sizes, [10, 10, 5]);
});
