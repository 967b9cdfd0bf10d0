import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientEventType, type ClientOutcome, isUndisturbed, outcomeOf } from "./client-outcome.ts";

/** Parses a list such as "call 11, ok 12", whose times are in seconds. */
const eventsOf = (text: string) =>
  text.split(", ").map((event) => {
    const [type, seconds] = event.split(" ");
    return { type: type as ClientEventType, atMs: Number(seconds) * 1000 };
  });

const PERIOD = { fromMs: 10_000, toMs: 20_000 };
const NOTHING = { disconnected: false, failedCall: false, lostLeadership: false, lostSession: false, pauseMs: 0 };

const CASES: readonly [title: string, events: string, expected: Partial<ClientOutcome>, isUndisturbed: boolean][] = [
  ["an idle client without events has no pause", "ready 1", {}, true],
  ["events before the period do not count", "disconnected 2, lostLeadership 2, connected 9", {}, true],
  ["events after the period do not count", "disconnected 21, connected 30", {}, true],
  ["a writer's pause is its slowest write", "call 11, ok 11.5, call 15, ok 15.25", { pauseMs: 500 }, true],
  ["a slow write is a disturbance", "call 11, ok 14", { pauseMs: 3000 }, false],
  [
    "a pause continues through failed calls",
    "call 11, failed 12, call 13, failed 14, call 15, ok 16",
    { failedCall: true, pauseMs: 5000 },
    false,
  ],
  ["a write in flight at the start counts from the start", "call 8, ok 12", { pauseMs: 2000 }, false],
  ["an unfinished write counts until the end", "call 11, ok 12, call 13", { pauseMs: 7000 }, false],
  ["a write that ends after the period counts until the end", "call 13, ok 25", { pauseMs: 7000 }, false],
  ["a write that spans the whole period is a disturbance", "call 3", { pauseMs: 10_000 }, false],
  [
    "a writer's pause includes the time before its disconnection",
    "call 11, disconnected 15, connected 16, ok 17",
    { disconnected: true, pauseMs: 6000 },
    false,
  ],
  [
    "an idle client's pause is its longest time without a connection",
    "disconnected 11, connected 13, disconnected 14, connected 15",
    { disconnected: true, pauseMs: 2000 },
    false,
  ],
  ["a short disconnection is a disturbance", "disconnected 11, connected 11", { disconnected: true }, false],
  ["a client that is still disconnected is disturbed", "disconnected 5", { pauseMs: 10_000 }, false],
  ["a lost leadership is a disturbance", "lostLeadership 11", { lostLeadership: true }, false],
  [
    "a lost session does not restart the pause",
    "disconnected 11, lostSession 17, connected 18",
    { disconnected: true, lostSession: true, pauseMs: 7000 },
    false,
  ],
  [
    "a lost session is also a disconnection",
    "lostSession 17, connected 18",
    { disconnected: true, lostSession: true, pauseMs: 1000 },
    false,
  ],
];

for (const [title, events, expected, undisturbed] of CASES) {
  test(title, () => {
    assert.deepEqual(outcomeOf(eventsOf(events), PERIOD), { ...NOTHING, ...expected });
    assert.equal(isUndisturbed(eventsOf(events), PERIOD), undisturbed);
  });
}
