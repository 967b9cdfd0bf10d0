import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { CpuMonitor, type CpuSample, type CpuUsage, cpuUsageBetween } from "./cpu-monitor.ts";

const first: CpuSample = { atMs: 1000, threadBusyMs: 100, processMs: 200, machineIdleMs: 5000, ioBusyMs: [50, 50] };
/** One second later, the main thread was busy for 950 ms, the process used 1.2 cores, and 6 cores were idle. */
const last: CpuSample = {
  atMs: 2000,
  threadBusyMs: 1050,
  processMs: 1400,
  machineIdleMs: 11_000,
  ioBusyMs: [150, 300],
};

const cases: readonly [name: string, changes: Partial<CpuSample>, limitCores: number, expected: Partial<CpuUsage>][] = [
  ["a mostly idle machine", {}, 8, { mainUtilization: 0.95, ioUtilization: 0.25, idleCores: 6 }],
  ["a CPU quota on an idle machine", {}, 1.5, { limitCores: 1.5, idleCores: 0.3 }],
  ["a process above its quota", {}, 1, { idleCores: 0 }],
  ["a machine that other processes keep busy", { machineIdleMs: 5100 }, 8, { idleCores: 0.1 }],
  ["a platform that does not report idle time", { machineIdleMs: undefined }, 8, { idleCores: 6.8 }],
  ["a server without I/O threads", { ioBusyMs: [] }, 8, { ioUtilization: 0 }],
];

for (const [name, changes, limitCores, expected] of cases) {
  test(`CPU usage is computed for ${name}`, () => {
    const usage = cpuUsageBetween(first, { ...last, ...changes }, limitCores);
    assert.deepEqual(usage, { ...usage, ...expected });
  });
}

test("utilization is averaged over the last 30 seconds", async () => {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  // The thread is busy for the first 15 seconds.
  const busyMs = async () => [Math.min(15_000, clock.monotonicMs() - startMs)];
  const monitor = new CpuMonitor(clock, { count: 1, busyMs });
  const seen: number[] = [];
  for (let step = 0; step < 3; step++) {
    await clock.run(15_000);
    seen.push(monitor.usage.ioUtilization);
  }
  monitor.stop();
  assert.deepEqual(seen, [1, 0.5, 0]);
});
