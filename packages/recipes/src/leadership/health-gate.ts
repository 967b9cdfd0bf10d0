import type { Timer } from "@vivarium/client";
import { bindToCaller, Deadline, isClientTerminated } from "@vivarium/client/internal";
import { pauseUnlessTerminated } from "../core/abort.ts";
import { checkFunction, describeValue } from "../core/arguments.ts";
import { type ErrorSource, reportError } from "../core/background-errors.ts";

/** Health check options for leader election. */
export interface HealthCheckOptions {
  /**
   * Returns whether this process is fit to lead. It is called before joining the election, right before leading, and
   * every `healthCheckMs` while waiting or leading. An unhealthy process leaves the election until it recovers. A check
   * that throws or times out counts as unhealthy, and its error is passed to `onError`.
   */
  healthy?: (() => boolean | Promise<boolean>) | undefined;
  /** The interval between health checks in milliseconds, greater than 0. Default 5,000. */
  healthCheckMs?: number | undefined;
  /** How long a health check may take, in milliseconds, greater than 0. Default: `healthCheckMs`. */
  healthCheckTimeoutMs?: number | undefined;
}

/** Runs the health check that keeps an unhealthy process from becoming or remaining the leader. */
export class HealthGate {
  readonly #source: ErrorSource;
  readonly #healthy: HealthCheckOptions["healthy"];
  readonly #everyMs: number;
  readonly #timeoutMs: number;

  /** @throws TypeError if an option is invalid */
  constructor(source: ErrorSource, options: HealthCheckOptions) {
    const { healthy, healthCheckMs = 5000, healthCheckTimeoutMs = healthCheckMs } = options;
    if (healthy !== undefined) checkFunction(`${source.recipe}: healthy`, healthy);
    for (const [name, value] of Object.entries({ healthCheckMs, healthCheckTimeoutMs })) {
      if (Number.isFinite(value) && value > 0) continue;
      const expected = `more than 0 milliseconds, as in { ${name}: 5000 }`;
      throw new TypeError(`${source.recipe}: ${name} is ${describeValue(value)}; expected ${expected}`);
    }
    this.#source = source;
    this.#healthy = bindToCaller(healthy);
    this.#everyMs = healthCheckMs;
    this.#timeoutMs = healthCheckTimeoutMs;
  }

  /** Runs the health check. Returns false as soon as `stop` is aborted. */
  async isHealthy(stop: AbortSignal): Promise<boolean> {
    if (stop.aborted) return false;
    if (this.#healthy === undefined) return true;
    const { zk, path } = this.#source;
    const deadline = new Deadline(zk, { signal: stop, timeoutMs: this.#timeoutMs }, { op: "health check", path });
    try {
      return await deadline.wait(Promise.resolve(this.#healthy()));
    } catch (error) {
      if (!stop.aborted) reportError(this.#source, "the health check failed", error);
      return false;
    } finally {
      deadline.stop();
    }
  }

  /** Waits one interval, and repeats the check until it passes, `stop` is aborted or the client terminates. */
  async untilRecovered(stop: AbortSignal): Promise<void> {
    const { zk } = this.#source;
    do await pauseUnlessTerminated(zk, this.#everyMs, stop);
    while (!(stop.aborted || isClientTerminated(zk) || (await this.isHealthy(stop))));
  }

  /** Repeats the check until `stop` is aborted, and calls `onUnhealthy` at the first failure. */
  monitor(stop: AbortSignal, onUnhealthy: () => void): void {
    if (this.#healthy === undefined || stop.aborted) return;
    let timer: Timer | undefined;
    const schedule = (): void => {
      timer = this.#source.zk.environment.clock.setTimer(this.#everyMs, check, { background: true });
    };
    const check = async (): Promise<void> => {
      const isHealthy = await this.isHealthy(stop);
      if (stop.aborted) return;
      if (isHealthy) schedule();
      else onUnhealthy();
    };
    stop.addEventListener("abort", () => timer?.cancel(), { once: true });
    schedule();
  }
}
