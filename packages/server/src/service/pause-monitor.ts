import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ServerStats } from "../metrics/index.ts";

export interface PauseMonitorOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stats: ServerStats;
}

/**
 * Detects process pauses by measuring how late a timer fires. Causes include garbage collection, an overloaded machine
 * and a suspended VM.
 * @returns a function that stops the monitor
 * @see JvmPauseMonitor
 */
export function watchForPauses({ config, clock, logger, stats }: PauseMonitorOptions): () => void {
  const { pauseMonitorIntervalMs: intervalMs, pauseInfoMs, pauseWarnMs } = config;
  let timer: Timer;
  const schedule = (): void => {
    const beforeMs = clock.monotonicMs();
    timer = clock.setTimer(
      intervalMs,
      () => {
        const pauseMs = Math.max(0, clock.monotonicMs() - beforeMs - intervalMs);
        stats.pauses.add(pauseMs);
        const level = pauseMs > pauseWarnMs ? "warn" : pauseMs > pauseInfoMs ? "info" : null;
        if (level !== null) logger[level]("detected a process pause", { pauseMs: Math.round(pauseMs) });
        schedule();
      },
      { background: true },
    );
  };
  schedule();
  return () => timer.cancel();
}
