import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import type { Lease } from "../../connections/index.ts";
import { MAX_HEARTBEAT_MS } from "./lease-timing.ts";

/** The time without a lease after which it is reported as missing. A silent peer ends the term before that. */
const MISSING_AFTER_MS = 3000;

export interface LeaseMonitorOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lease: Lease;
  /** Whether an announced long step explains why there is no lease. That time does not count. */
  isExcused(): boolean;
}

/** Detects that a member stays in its term without a lease, and therefore responds to no client. It runs until `stop`. */
export class LeaseMonitor {
  readonly #options: LeaseMonitorOptions;
  #timer: Timer;
  #checkedMs: number;
  #withoutLeaseMs = 0;

  constructor(options: LeaseMonitorOptions) {
    this.#options = options;
    this.#checkedMs = options.clock.monotonicMs();
    this.#timer = this.#schedule();
  }

  get isMissing(): boolean {
    return this.#withoutLeaseMs >= MISSING_AFTER_MS;
  }

  stop(): void {
    this.#timer.cancel();
  }

  #schedule(): Timer {
    return this.#options.clock.setTimer(MAX_HEARTBEAT_MS, () => this.#check(), { background: true });
  }

  #check(): void {
    const { clock, logger, lease, isExcused } = this.#options;
    const nowMs = clock.monotonicMs();
    const wasMissing = this.isMissing;
    // A lease at any time since the last check counts, so that a process that was paused can renew it first.
    if (lease.untilMs > this.#checkedMs) this.#withoutLeaseMs = 0;
    else if (!isExcused()) this.#withoutLeaseMs += nowMs - this.#checkedMs;
    this.#checkedMs = nowMs;
    this.#timer = this.#schedule();
    if (this.isMissing && !wasMissing) {
      logger.warn("this server has no lease, so it responds to no client (fastFailover)", {
        withoutLeaseMs: Math.round(this.#withoutLeaseMs),
        advice:
          "check the network between the servers and the disks of the followers and observers; if replication can fall a second behind, set fastFailover=false on every server",
      });
    }
    if (wasMissing && !this.isMissing) logger.info("this server has a lease again");
  }
}
