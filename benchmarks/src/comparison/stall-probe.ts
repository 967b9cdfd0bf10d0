/**
 * Measures event-loop stalls. It is loaded with `--import`, so the server needs no benchmark code.
 *
 * `monitorEventLoopDelay` gives the longest wall-clock delay. On a busy machine, that includes time in which the
 * process was runnable but not scheduled, so a second timer also reads the main thread's CPU time from Linux. SIGUSR2
 * writes both maximums to a file, in milliseconds, and resets them.
 */
import { openSync, readSync, renameSync, writeFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { isMainThread } from "node:worker_threads";
import type { Stall } from "./target.ts";

const RESOLUTION_MS = 2;
/** A delay after which the sampling timers are sure to have fired. */
const TICK_MS = 2 * RESOLUTION_MS + 1;
const file = process.env["VIVARIUM_STALL_FILE"];

/**
 * Returns a function that reads the main thread's CPU time in milliseconds. The first schedstat field is in
 * nanoseconds.
 */
function runtimeClock(): () => number {
  const schedstat = openSync("/proc/self/schedstat", "r");
  const text = Buffer.alloc(64);
  return () => Number.parseInt(text.toString("latin1", 0, readSync(schedstat, text, 0, text.length, 0)), 10) / 1e6;
}

if (isMainThread && file !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  const ranMs = runtimeClock();
  let beforeMs = ranMs();
  let longestTurnMs = 0;
  const turnEnded = () => {
    const nowMs = ranMs();
    longestTurnMs = Math.max(longestTurnMs, nowMs - beforeMs);
    beforeMs = nowMs;
  };
  setInterval(turnEnded, RESOLUTION_MS).unref();
  const sample = () => {
    const stallMs = delays.count === 0 ? 0 : Math.max(0, delays.max / 1e6 - RESOLUTION_MS);
    const stall: Stall = { stallMs, turnMs: longestTurnMs };
    delays.reset();
    longestTurnMs = 0;
    // After a reset, the histogram's first tick only starts the measurement. Report after that tick.
    setTimeout(report, TICK_MS, stall);
  };
  const report = (stall: Stall) => {
    // Write and rename, so that the reader never sees a partial file.
    writeFileSync(`${file}.new`, JSON.stringify(stall));
    renameSync(`${file}.new`, file);
  };
  // Signal handlers run before timers, so wait until a stall that just ended has been recorded.
  process.on("SIGUSR2", () => setTimeout(sample, TICK_MS));
}
