import assert from "node:assert/strict";
import { test } from "node:test";
import { ListeningClock } from "./listening-clock.ts";

const cases = [
  { about: "regular heartbeats count in full", maxGapMs: 750, everyMs: 500, listenedMs: 5000 },
  { about: "only maxGapMs of each stall counts", maxGapMs: 750, everyMs: 3000, listenedMs: 7500 },
  { about: "timer imprecision does not count as a stall with tickTime=1", maxGapMs: 3 / 8, everyMs: 2, listenedMs: 20 },
];

for (const { about, maxGapMs, everyMs, listenedMs } of cases) {
  test(about, () => {
    const clock = new ListeningClock({ maxGapMs, nowMs: 0 });
    for (let beat = 1; beat <= 10; beat++) clock.heartbeat(beat * everyMs);
    assert.equal(clock.at(10 * everyMs), listenedMs);
  });
}
