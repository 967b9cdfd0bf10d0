import assert from "node:assert/strict";
import { test } from "node:test";
import { FlowControl, type LearnerBacklog } from "./flow-control.ts";

const OPTIONS = { backlogBytes: 1000, tickTimeMs: 100, initLimit: 10, syncThrottleLimitMs: 2500 };
const NOW_MS = 5000;
const STALLED = { progressMs: NOW_MS - 100 };

function learner(link: number, bytes: number, overrides: Partial<LearnerBacklog> = {}): LearnerBacklog {
  return { link, bytes, isVoter: true, maySyncSilently: false, isSyncing: false, progressMs: NOW_MS, ...overrides };
}

for (const { title, learners, hasThrottledCommit = true, throttles, shed } of [
  {
    title: "a stalled learner within the limit stays connected",
    learners: [learner(1, 1000, STALLED)],
    throttles: false,
    shed: [],
  },
  { title: "writers wait for a learner that makes progress", learners: [learner(1, 1001)], throttles: true, shed: [] },
  {
    title: "a stalled learner over the limit is disconnected",
    learners: [learner(1, 1001, STALLED)],
    throttles: false,
    shed: [1],
  },
  {
    title: "the limit applies to all learners together, and only the learner with the largest backlog is disconnected",
    learners: [learner(1, 500, STALLED), learner(2, 600, STALLED)],
    throttles: false,
    shed: [2],
  },
  {
    title: "no learner is disconnected until a quorum has acknowledged a proposal",
    learners: [learner(1, 1001, STALLED)],
    hasThrottledCommit: false,
    throttles: true,
    shed: [],
  },
  {
    title: "an Apache learner may be silent while it stores its sync",
    learners: [learner(1, 1001, { ...STALLED, maySyncSilently: true })],
    throttles: true,
    shed: [],
  },
]) {
  test(title, () => {
    const decision = new FlowControl(OPTIONS).decide(learners, hasThrottledCommit, NOW_MS);
    assert.deepEqual([decision.throttlesCommits, decision.shed.map(({ link }) => link)], [throttles, shed]);
  });
}

for (const { kind, status, shedAtMs } of [
  { kind: "a voter", status: {}, shedAtMs: undefined },
  { kind: "an observer", status: { isVoter: false }, shedAtMs: 1000 },
  { kind: "a syncing voter", status: { isSyncing: true }, shedAtMs: 2500 },
  { kind: "a syncing observer", status: { isVoter: false, isSyncing: true }, shedAtMs: 2500 },
]) {
  test(`writers wait for ${kind} ${shedAtMs === undefined ? "while it makes progress" : `for ${shedAtMs} ms at most`}`, () => {
    const control = new FlowControl(OPTIONS);
    const timesMs = Array.from({ length: 30 }, (_, index) => 100 * index);
    const isShed = (nowMs: number) =>
      control.decide([learner(1, 2000, { ...status, progressMs: nowMs })], true, nowMs).shed.length > 0;
    assert.equal(timesMs.find(isShed), shedAtMs);
  });
}

for (const { earlier, isVoter, completes, waitMs } of [
  { earlier: "an observer's sync", isVoter: false, completes: false, waitMs: 2500 },
  { earlier: "a voter's completed sync", isVoter: true, completes: true, waitMs: 2500 },
  { earlier: "a voter's abandoned sync", isVoter: true, completes: false, waitMs: 500 },
]) {
  test(`after ${earlier} has delayed writers for 2000 ms, they wait ${waitMs} ms for a syncing voter`, () => {
    const control = new FlowControl(OPTIONS);
    control.decide([learner(1, 2000, { isVoter, isSyncing: true, progressMs: 0 })], true, 0);
    const others = completes ? [learner(1, 0)] : [];
    const isShed = (nowMs: number) =>
      control.decide([...others, learner(2, 2000, { isSyncing: true, progressMs: nowMs })], true, nowMs).shed.length >
      0;
    const timesMs = Array.from({ length: 30 }, (_, index) => 2000 + 100 * index);
    assert.equal(timesMs.find(isShed), 2000 + waitMs);
  });
}

test("an observer that never catches up and keeps reconnecting blocks writers for only a tenth of the time", () => {
  const control = new FlowControl(OPTIONS);
  const throttledSeconds: number[] = [];
  let link = 1;
  for (let nowMs = 0; nowMs < 30_000; nowMs += 1000) {
    const observer = learner(link, 2000, { isVoter: false, progressMs: nowMs });
    if (control.decide([observer], true, nowMs).throttlesCommits) throttledSeconds.push(nowMs / 1000);
    else link++;
  }
  assert.deepEqual(throttledSeconds, [0, 11, 22]);
});

for (const { title, status, allowed } of [
  {
    title: "a syncing learner's backlog may grow ever more slowly once it exceeds half of the limit",
    status: { isSyncing: true },
    allowed: [600, 800, 866],
  },
  { title: "a synced learner's backlog may grow to the limit at once", status: {}, allowed: [1000, 1000, 1000] },
  {
    title: "writes are not throttled for a syncing learner that has stalled",
    status: { isSyncing: true, progressMs: -100 },
    allowed: [1000, 1000, 1000],
  },
]) {
  test(title, () => {
    const control = new FlowControl(OPTIONS);
    const allowedAt = (nowMs: number): number => {
      const isThrottled = (bytes: number) =>
        control.decide([learner(1, bytes, { progressMs: nowMs, ...status })], false, nowMs).throttlesCommits;
      let bytes = 600;
      while (!isThrottled(bytes)) bytes++;
      return bytes - 1;
    };
    assert.deepEqual([0, 1000, 2000].map(allowedAt), allowed);
  });
}
