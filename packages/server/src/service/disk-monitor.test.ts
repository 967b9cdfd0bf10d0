import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs, VirtualClock } from "@vivarium/core/runtime";
import { parseConfig } from "../config/index.ts";
import { DiskMonitor } from "./disk-monitor.ts";

for (const { title, completes, warnings } of [
  { title: "an operation that completes during a long step is not reported as a stall", completes: true, warnings: 0 },
  {
    title: "an operation that is still pending after a long step is reported as a stall",
    completes: false,
    warnings: 1,
  },
]) {
  test(title, async () => {
    const clock = new VirtualClock();
    const virtualMs = clock.monotonicMs.bind(clock);
    let busyMs = 0;
    clock.monotonicMs = () => virtualMs() + busyMs;
    const { logger, records } = collectLogs();
    const monitor = new DiskMonitor({ config: parseConfig({}).config, clock, logger, onFault: assert.ifError });
    await monitor.track("log.1", Promise.resolve());
    // This runs after the monitor's timer and before its deferred check.
    clock.setTimer(monitor.limitMs, () => {
      void monitor.track("log.1", new Promise<void>((resolve) => completes && clock.defer(resolve)));
      busyMs = 2 * monitor.limitMs;
    });
    await clock.run(monitor.limitMs + 1);
    assert.equal(records.filter(({ level }) => level === "warn").length, warnings);
  });
}
