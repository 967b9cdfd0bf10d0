// cspell:ignore aaabbb abbbbb abbb jkjaaa
import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { Scheduler } from "./scheduler.ts";

/** A clock that the test can advance within one turn. */
class BusyClock extends VirtualClock {
  workedMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.workedMs;
  }
}

function setup() {
  const clock = new BusyClock();
  const scheduler = new Scheduler(clock);
  /** Simulates work, and returns whether the budget had time for it. */
  const work = (ms: number): boolean => {
    const hasTime = scheduler.begin(clock.monotonicMs());
    clock.workedMs += ms;
    scheduler.end();
    return hasTime;
  };
  return { clock, scheduler, work };
}

test("all work in a turn shares one budget, which resets for the next turn", () => {
  const { clock, work } = setup();
  assert.deepEqual([work(1.5), work(1.5), work(1.5), work(0)], [true, true, true, false]);
  clock.advance(0);
  assert.equal(work(1), true);
});

test("in a busy turn, the time between two tasks also counts towards the budget", () => {
  const { clock, work } = setup();
  assert.equal(work(1), true);
  clock.workedMs += 3;
  assert.equal(work(0), false);
});

test("long-running work can check whether the budget is exhausted", () => {
  const { clock, scheduler } = setup();
  scheduler.begin(clock.monotonicMs());
  clock.workedMs += 3.5;
  assert.equal(scheduler.isExhausted(), false);
  clock.workedMs += 1;
  assert.equal(scheduler.isExhausted(), true);
});

test("an event-loop turn with little work schedules no end-of-turn callback", () => {
  const { clock, work } = setup();
  for (let i = 0; i < 9; i++) {
    assert.equal(work(0.1), true);
    assert.equal(clock.nextDueMs(), null);
  }
});

test("deferred work has a separate budget, which new work inside a task does not renew", () => {
  const { clock, scheduler, work } = setup();
  const hadTime: boolean[] = [];
  work(10);
  scheduler
    .task(() => {
      hadTime.push(work(3), work(3), work(3));
      return false;
    })
    .schedule();
  clock.advance(0);
  assert.deepEqual(hadTime, [true, true, false]);
});

/** Each task is given as the durations of its steps. In `turns`, a letter is a step, and a space ends a turn. */
const SHARING: { title: string; jobs?: Record<string, number[]>; tasks: Record<string, number[]>; turns: string }[] = [
  { title: "a single task gets all the time", tasks: { a: [2, 2, 2, 2] }, turns: "aaa a" },
  { title: "tasks share the time equally", tasks: { a: [1, 1, 1, 1], b: [1, 1, 1, 1] }, turns: "aaabbb ab" },
  { title: "unused time goes to the next task", tasks: { a: [1], b: [1, 1, 1, 1, 1, 1] }, turns: "abbbbb b" },
  { title: "a slow task does not starve another", tasks: { a: [50, 50], b: [1, 1, 1, 1] }, turns: "abbb ab" },
  {
    title: "all jobs together get one share",
    jobs: { j: [1, 1], k: [1, 1] },
    tasks: { a: [1, 1, 1, 1] },
    turns: "jkjaaa ka",
  },
];

for (const { title, jobs = {}, tasks, turns } of SHARING) {
  test(title, () => {
    const clock = new BusyClock();
    const deferred: (() => void)[] = [];
    const scheduler = new Scheduler({ monotonicMs: () => clock.workedMs, defer: (turn) => deferred.push(turn) });
    let steps = "";
    const stepOf = (name: string, durations: number[]) => (): boolean => {
      steps += name;
      clock.workedMs += durations.shift() ?? assert.fail("a finished task was run");
      return durations.length > 0;
    };
    for (const [name, durations] of Object.entries(jobs)) scheduler.addJob(stepOf(name, durations));
    for (const [name, durations] of Object.entries(tasks)) {
      const task = scheduler.task(stepOf(name, durations));
      task.schedule();
      task.schedule();
    }
    for (const turn of deferred) {
      turn();
      steps += " ";
    }
    assert.equal(steps.trim(), turns);
  });
}

test("a backlog gets as much time as the rest of the turn has taken, between 6 and 25 ms", () => {
  const { clock, scheduler } = setup();
  const stepCounts = [0, 0, 0, 0, 0];
  let turn = -1;
  const doOtherWork = () => {
    clock.workedMs += [100, 1, 20, 500, 1][++turn] ?? 0;
    if (turn < stepCounts.length) clock.defer(doOtherWork);
  };
  clock.defer(doOtherWork);
  const task = scheduler.task(() => {
    clock.workedMs++;
    if (turn < stepCounts.length) stepCounts[turn] = (stepCounts[turn] as number) + 1;
    return turn < stepCounts.length;
  });
  task.schedule();
  clock.advance(0);
  assert.deepEqual(stepCounts, [6, 6, 20, 25, 6]);
});
