/**
 * Notices when the process stood still: a timer that comes much too late. Whatever the reason is (garbage collection, a
 * busy machine, a suspended one), sessions and other servers have waited as well. @see JvmPauseMonitor
 */

import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ServerStats } from "../metrics/server-stats.ts";

export interface PauseMonitorOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stats: ServerStats;
}

/** Looks until the returned function is called. */
export function watchForPauses({ config, clock, logger, stats }: PauseMonitorOptions): () => void {
  const { pauseMonitorIntervalMs: intervalMs, pauseInfoMs, pauseWarnMs } = config;
  let timer: Timer;
  const look = (): void => {
    const beforeMs = clock.monotonicMs();
    timer = clock.setTimer(
      intervalMs,
      () => {
        const pauseMs = Math.max(0, clock.monotonicMs() - beforeMs - intervalMs);
        stats.pauses.add(pauseMs);
        const say = pauseMs > pauseWarnMs ? "warn" : pauseMs > pauseInfoMs ? "info" : null;
        if (say !== null) logger[say]("this process stood still", { pauseMs: Math.round(pauseMs) });
        look();
      },
      { background: true },
    );
  };
  look();
  return () => timer.cancel();
}
