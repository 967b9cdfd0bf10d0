import type { Clock, LogThrottle, Timer } from "@vivarium/core/runtime";
import { CollectionPacer } from "./collection-pacer.ts";
import { MemoryLender, type MemoryLenderOptions } from "./memory-lender.ts";
import { splitMemory } from "./memory-split.ts";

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

export interface MemoryMonitorOptions extends MemoryLenderOptions {
  readonly clock: Pick<Clock, "monotonicMs" | "setTimer">;
  readonly log: Pick<LogThrottle, "warn">;
}

/**
 * Decides when the `CollectionPacer` and the `MemoryLender` look at the process, and logs each consumer that is
 * disconnected to free memory.
 */
export class MemoryMonitor {
  readonly #options: MemoryMonitorOptions;
  readonly #pacer: CollectionPacer;
  readonly #lender: MemoryLender;
  #timer: Timer | null = null;

  constructor(options: MemoryMonitorOptions) {
    const { config, budget, gauge, log } = options;
    this.#options = options;
    this.#pacer = new CollectionPacer(options);
    this.#lender = new MemoryLender(options);
    budget.resize(splitMemory(config, gauge.totalBytes).bufferBytes);
    budget.onShed = ({ kind, owner }, bytes, reason) =>
      log.warn(`${reason} (${kind})`, {
        owner,
        bytes,
        limitBytes: budget.limitBytes,
        advice: "check why it holds so much, or give the server more memory",
      });
  }

  start(): void {
    const { budget, gauge } = this.#options;
    // Servers that share a process, as in the simulator, have no memory limit to monitor.
    if (this.#timer !== null || !Number.isFinite(gauge.totalBytes)) return;
    // One event-loop turn can produce more garbage than the safety margin holds, and no timer fires within a turn.
    budget.onTurnover = () => {
      if (this.#pacer.headroomBytes < NEAR_BYTES) this.#pacer.check();
    };
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#options.budget.onTurnover = () => {};
  }

  #tick(): void {
    this.#pacer.startTurn();
    const isReclaiming = this.#lender.step(this.#pacer.liveHeapBytes / this.#options.gauge.heapBytes);
    const safeMs = isReclaiming ? 0 : this.#pacer.headroomBytes / GROWTH_BYTES_PER_MS;
    const delayMs = Math.min(Math.max(safeMs, MIN_INTERVAL_MS), MAX_INTERVAL_MS);
    this.#timer = this.#options.clock.setTimer(Math.floor(delayMs), () => this.#tick(), { background: true });
  }
}
