import { performance } from "node:perf_hooks";
import type { TestContext } from "node:test";

export interface SlowSteps {
  /** Advances the monotonic clock by the cost of one step. Returns the number of steps so far. */
  take(): number;
  /** The most steps that one event-loop turn has taken. */
  readonly mostPerTurn: number;
}

/** Makes steps seem slow to everything that reads `performance.now()` during the test, without spending the time. */
export function slowSteps(t: TestContext, costMs: number): SlowSteps {
  const now = performance.now.bind(performance);
  let [count, inTurn, isCounting] = [0, 0, true];
  t.mock.method(performance, "now", () => now() + count * costMs);
  const endTurn = (): void => {
    inTurn = 0;
    if (isCounting) setImmediate(endTurn);
  };
  endTurn();
  t.after(() => {
    isCounting = false;
  });
  const steps = {
    mostPerTurn: 0,
    take() {
      steps.mostPerTurn = Math.max(steps.mostPerTurn, ++inTurn);
      return ++count;
    },
  };
  return steps;
}
