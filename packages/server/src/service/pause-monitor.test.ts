import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs, VirtualClock } from "@vivarium/core/runtime";
import { parseConfig } from "../config/index.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { watchForPauses } from "./pause-monitor.ts";

test("a pause is logged with its duration, at the level that the thresholds select", () => {
  const { logger, records } = collectLogs();
  const clock = new VirtualClock();
  let pausedMs = 0;
  const pausingClock = {
    monotonicMs: () => clock.monotonicMs() + pausedMs,
    wallMs: () => clock.wallMs(),
    setTimer: clock.setTimer.bind(clock),
    defer: clock.defer.bind(clock),
  };
  const stats = new ServerStats();
  const config = parseConfig({}).config;
  const stop = watchForPauses({ config, clock: pausingClock, logger, stats });
  for (const pauseMs of [0, 900, 2000, 20_000]) {
    pausedMs += pauseMs;
    clock.advance(config.pauseMonitorIntervalMs);
  }
  assert.deepEqual(
    records.map(({ level, fields }) => [level, fields["pauseMs"]]),
    [
      ["info", 2000],
      ["warn", 20_000],
    ],
  );
  assert.deepEqual([stats.pauses.count, stats.pauses.max], [4, 20_000]);
  stop();
  clock.advance(10_000);
  assert.equal(stats.pauses.count, 4);
});
