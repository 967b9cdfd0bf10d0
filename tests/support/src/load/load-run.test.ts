import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { type Load, LoadRun } from "./load-run.ts";

/** Adds one piece of work per round trip to a queue that takes `roundTrips` for each. */
function fillQueue(run: LoadRun, roundTrips: number): void {
  let last = Promise.resolve();
  const enqueue = (): Promise<void> => {
    last = last.then(() => run.sleep(roundTrips));
    return last;
  };
  run.stream("the job", enqueue, 1);
}

const CASES: [title: string, start: Load["start"], result: RegExp][] = [
  ["accepts work within the limit", (run) => run.repeat("the call", () => run.sleep(9)), /^passed$/],
  ["accepts a queue that keeps up", (run) => fillQueue(run, 0.5), /^passed$/],
  ["detects late work", (run) => run.repeat("the call", () => run.sleep(10.5)), /the call did not complete/],
  ["detects a queue that grows", (run) => fillQueue(run, 3), /the job did not complete/],
  ["detects a loop that stops", (run) => run.heartbeat("the task")(), /the task did not complete/],
  ["reports an error", (run) => run.repeat("the call", () => Promise.reject(new Error("refused"))), /refused/],
];

for (const [title, start, result] of CASES) {
  test(`a load run ${title}`, async () => {
    const clock = new VirtualClock();
    const withoutClients = { clients: [], writer: undefined as never, path: "/app/recipe" };
    const options = { ...withoutClients, clock, random: new SeededRandom(1), roundTripMs: 20 };
    const outcome = new LoadRun({ roundTrips: 10, start }, options).check().then(() => "passed", String);
    await clock.run(1000);
    assert.match(await outcome, result);
  });
}
