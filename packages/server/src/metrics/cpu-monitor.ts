import { type Clock, type CpuTimes, cpuLimitCores, readCpuTimes, type Timer } from "@vivarium/core/runtime";

/** The part of the server's `IoThreads` that the monitor reads. */
interface MonitoredThreads {
  readonly count: number;
  busyMs(): Promise<readonly number[]>;
}

const SAMPLE_INTERVAL_MS = 5000;
/** The number of intervals that are averaged, so that a snapshot or a short burst does not look like saturation. */
const WINDOW_INTERVALS = 6;

export interface CpuSample extends CpuTimes {
  readonly atMs: number;
  /** For each I/O thread, the total time that it has been busy. */
  readonly ioBusyMs: readonly number[];
}

/** Averages over the last 30 seconds. A utilization is the share of time, from 0 to 1, in which a thread was busy. */
export interface CpuUsage {
  readonly mainUtilization: number;
  /** The utilization of the busiest I/O thread; 0 if there is none. */
  readonly ioUtilization: number;
  readonly limitCores: number;
  /** The cores that were idle, and that the process's limit would have allowed it to use. */
  readonly idleCores: number;
}

/** Computes the usage between two samples. */
export function cpuUsageBetween(first: CpuSample, last: CpuSample, limitCores: number): CpuUsage {
  const elapsedMs = last.atMs - first.atMs;
  const rate = (fromMs: number, toMs: number) => (toMs - fromMs) / elapsedMs;
  const ioRates = last.ioBusyMs.map((busyMs, thread) => rate(first.ioBusyMs[thread] ?? 0, busyMs));
  const machineIdleCores =
    first.machineIdleMs === undefined || last.machineIdleMs === undefined
      ? limitCores
      : rate(first.machineIdleMs, last.machineIdleMs);
  const unusedCores = limitCores - rate(first.processMs, last.processMs);
  return {
    mainUtilization: rounded(Math.min(1, rate(first.threadBusyMs, last.threadBusyMs))),
    ioUtilization: rounded(Math.min(1, Math.max(0, ...ioRates))),
    limitCores: rounded(limitCores),
    idleCores: rounded(Math.min(machineIdleCores, unusedCores)),
  };
}

const rounded = (value: number): number => Math.max(0, Math.round(100 * value) / 100);

/** Samples the CPU times of the process at a fixed interval, for the metrics and for `vivarium doctor`. */
export class CpuMonitor {
  /** Until the first interval has passed, only `limitCores` is known and the other values are 0. */
  usage: CpuUsage = { mainUtilization: 0, ioUtilization: 0, limitCores: rounded(cpuLimitCores()), idleCores: 0 };
  /** The number of I/O threads that were started, which can be lower than the `ioThreads` setting. */
  readonly ioThreads: number;
  readonly #clock: Clock;
  readonly #threads: MonitoredThreads | undefined;
  readonly #samples: CpuSample[] = [];
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(clock: Clock, threads: MonitoredThreads | undefined) {
    this.#clock = clock;
    this.#threads = threads;
    this.ioThreads = threads?.count ?? 0;
    void this.#sample();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #sample(): Promise<void> {
    // If the threads have failed, the server reports that and stops.
    const ioBusyMs = this.#threads === undefined ? [] : await this.#threads.busyMs().catch(() => null);
    if (ioBusyMs === null || this.#isStopped) return;
    const sample = { ...readCpuTimes(), atMs: this.#clock.monotonicMs(), ioBusyMs };
    const [first] = this.#samples;
    if (first !== undefined) this.usage = cpuUsageBetween(first, sample, cpuLimitCores());
    if (this.#samples.push(sample) > WINDOW_INTERVALS) this.#samples.shift();
    this.#timer = this.#clock.setTimer(SAMPLE_INTERVAL_MS, () => void this.#sample(), { background: true });
  }
}
