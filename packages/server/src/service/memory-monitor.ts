import { bufferLimitAt, type MemoryBudget, splitMemory } from "@vivarium/core/base";
import type { Clock, LogThrottle, MemoryGauge, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";

/**
 * The assumed worst-case growth rate of RSS. The next check is scheduled before RSS could reach its threshold at this
 * rate.
 */
const GROWTH_BYTES_PER_MS = 1 << 20;
const MIN_INTERVAL_MS = 20;
const MAX_INTERVAL_MS = 1000;
/**
 * While the process is at least this far below the garbage collection threshold, memory is checked only by the timer,
 * and not also as buffers are allocated and freed.
 */
const NEAR_BYTES = 512 << 20;
/** Garbage is collected when the allocated memory has grown by this share of the limit, or by the minimum below. */
const GARBAGE_SHARE = 0.04;
/**
 * The minimum growth that triggers a collection. It is larger than V8's young generation, which V8 collects promptly on
 * its own.
 */
const MIN_GARBAGE_BYTES = 20 << 20;
/** After a garbage collection, the next one is delayed by this multiple of its duration. */
const COOLDOWN_FACTOR = 3;

export interface MemoryMonitorOptions {
  readonly config: Pick<ServerConfig, "memoryLimit" | "bufferMemoryLimit">;
  readonly budget: MemoryBudget;
  readonly gauge: MemoryGauge;
  readonly clock: Clock;
  readonly log: Pick<LogThrottle, "warn">;
}

/**
 * Adjusts the limit of the memory budget to the configuration and the container's memory limit, and logs each consumer
 * that is disconnected to free memory.
 *
 * It also collects garbage while the process is close to its limit. V8 does not know `memoryLimit`, and lets dropped
 * buffers and watches pile up to several times the live data.
 */
export class MemoryMonitor {
  readonly #options: MemoryMonitorOptions;
  #timer: Timer | null = null;
  /** The lowest allocated size seen since the last collection. */
  #liveBytes = 0;
  #cooldownUntilMs = 0;
  /** The difference, at the last check, between RSS and the threshold at which garbage is collected. */
  #headroomBytes = 0;

  constructor(options: MemoryMonitorOptions) {
    const { config, budget, gauge, log } = options;
    this.#options = options;
    budget.limitBytes = splitMemory(config, gauge.totalBytes).bufferBytes;
    budget.onShed = ({ kind, owner }, bytes) =>
      log.warn(`the memory budget is exhausted; disconnected its largest consumer (${kind})`, {
        owner,
        bytes,
        limitBytes: budget.limitBytes,
        advice: "check why it holds so much, or raise bufferMemoryLimit",
      });
  }

  start(): void {
    const { budget, gauge } = this.#options;
    // Servers that share a process, as in the simulator, have no memory limit to monitor.
    if (this.#timer !== null || !Number.isFinite(gauge.totalBytes)) return;
    // One event-loop turn can produce more garbage than the safety margin holds, and no timer fires within a turn.
    budget.onTurnover = () => {
      if (this.#headroomBytes < NEAR_BYTES) this.#checkProcess();
    };
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#options.budget.onTurnover = () => {};
  }

  #tick(): void {
    const { config, budget, gauge, clock } = this.#options;
    this.#checkProcess();
    budget.limitBytes = bufferLimitAt(splitMemory(config, gauge.totalBytes), gauge.residentBytes());
    const delayMs = Math.min(Math.max(this.#headroomBytes / GROWTH_BYTES_PER_MS, MIN_INTERVAL_MS), MAX_INTERVAL_MS);
    this.#timer = clock.setTimer(Math.floor(delayMs), () => this.#tick(), { background: true });
  }

  #checkProcess(): void {
    const { config, gauge } = this.#options;
    const { processBytes, bufferBytes, dataBytes } = splitMemory(config, gauge.totalBytes);
    const garbageBytes = Math.max(GARBAGE_SHARE * Math.min(processBytes, gauge.totalBytes), MIN_GARBAGE_BYTES);
    const residentBytes = gauge.residentBytes();
    // Collection starts below the limit at which the tree stops growing, so that garbage does not use memory meant for
    // the tree.
    this.#headroomBytes = dataBytes - garbageBytes - residentBytes;
    // Once the safety margin is in use, memory matters more than the time that collections take.
    if (residentBytes > dataBytes + bufferBytes && residentBytes < processBytes) this.#cooldownUntilMs = 0;
    if (this.#headroomBytes < 0) this.#collectAbove(garbageBytes);
  }

  #collectAbove(garbageBytes: number): void {
    const { gauge, clock } = this.#options;
    if (gauge.collector === undefined) return;
    const allocatedBytes = gauge.collector.allocatedBytes();
    this.#liveBytes = Math.min(this.#liveBytes, allocatedBytes);
    const startMs = clock.monotonicMs();
    if (allocatedBytes - this.#liveBytes < garbageBytes || startMs < this.#cooldownUntilMs) return;
    gauge.collector.collect();
    const endMs = clock.monotonicMs();
    this.#cooldownUntilMs = endMs + COOLDOWN_FACTOR * (endMs - startMs);
    this.#liveBytes = gauge.collector.allocatedBytes();
  }
}
