import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { TurnBudget } from "./turn-budget.ts";

/** A clock that the test can advance within one turn. */
class BusyClock extends VirtualClock {
  workedMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.workedMs;
  }
}

function setup() {
  const clock = new BusyClock();
  const budget = new TurnBudget(clock);
  /** Simulates work, and returns whether the budget had time for it. */
  const work = (ms: number): boolean => {
    const hasTime = budget.begin(clock.monotonicMs());
    clock.workedMs += ms;
    budget.end();
    return hasTime;
  };
  return { clock, budget, work };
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
  const { clock, budget } = setup();
  budget.begin(clock.monotonicMs());
  clock.workedMs += 3.5;
  assert.equal(budget.isExhausted(), false);
  clock.workedMs += 1;
  assert.equal(budget.isExhausted(), true);
});

test("an event-loop turn with little work schedules no end-of-turn callback", () => {
  const { clock, work } = setup();
  for (let i = 0; i < 9; i++) {
    assert.equal(work(0.1), true);
    assert.equal(clock.nextDueMs(), null);
  }
});

test("deferred work has a separate budget", () => {
  const { clock, budget, work } = setup();
  work(10);
  budget.beginSlice(clock.monotonicMs());
  assert.equal(budget.isExhausted(), false);
  clock.workedMs += 3;
  assert.equal(budget.isExhausted(), true);
});
