import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs, VirtualClock } from "@vivarium/core/runtime";
import { parseConfig } from "../config/index.ts";
import { DiskMonitor } from "./disk-monitor.ts";

const STEP_MS = 250;

/** Each step is a pause of the process, and then `STEP_MS` in which its event loop runs. A disk stalls after 2,000 ms. */
for (const { title, pausesMs, isStalled } of [
  { title: "after 1,750 ms is no stall", pausesMs: Array(7).fill(0), isStalled: false },
  { title: "after 2,000 ms is a stall", pausesMs: Array(8).fill(0), isStalled: true },
  { title: "shortly after a long pause is no stall", pausesMs: [60_000, 0], isStalled: false },
  { title: "long after a pause is a stall", pausesMs: [60_000, ...Array(7).fill(0)], isStalled: true },
  { title: "after many pauses is a stall", pausesMs: Array(4).fill(5000), isStalled: true },
]) {
  test(`an operation that is pending ${title}`, async () => {
    const clock = new VirtualClock();
    const virtualMs = clock.monotonicMs.bind(clock);
    let pausedMs = 0;
    clock.monotonicMs = () => virtualMs() + pausedMs;
    const { logger, records } = collectLogs();
    const monitor = new DiskMonitor({ config: parseConfig({}).config, clock, logger, onFault: assert.ifError });
    // Idle time does not count either.
    await clock.run(10_000);
    void monitor.track("log.1", new Promise(() => {}));
    for (const pauseMs of pausesMs) {
      pausedMs += pauseMs;
      await clock.run(STEP_MS);
    }
    assert.equal(monitor.isStalled, isStalled);
    assert.equal(records.filter(({ level }) => level === "warn").length, isStalled ? 1 : 0);
  });
}
