import type { DetectorChoice } from "./detector-choice.ts";
import { NEVER } from "./failure-detector.ts";
import { LivenessMonitor } from "./liveness-monitor.ts";

/**
 * A server's liveness monitors, one per session or connection. They live in a WeakMap so that sessions and connections
 * need no field for this rarely used feature.
 */
export class ClientLivenessMonitors {
  readonly #choice: DetectorChoice;
  readonly #monitors = new WeakMap<object, LivenessMonitor>();

  constructor(choice: DetectorChoice) {
    this.#choice = choice;
  }

  /**
   * Records activity from a client. Returns how long the client may stay silent before it is suspected. During warm-up
   * this is its session timeout.
   */
  recordActivity(client: object, timeoutMs: number, nowMs: number): number {
    // Every client library pings after at most a third of its session timeout.
    const intervalMs = timeoutMs / 3;
    let monitor = this.#monitors.get(client);
    if (monitor?.intervalMs !== intervalMs) {
      monitor = new LivenessMonitor(this.#choice, intervalMs);
      this.#monitors.set(client, monitor);
    }
    monitor.recordActivity(nowMs);
    return monitor.deadlineMs === NEVER ? timeoutMs : monitor.deadlineMs - nowMs;
  }
}
