import type { Clock, Timer } from "@vivarium/client";
import { pause } from "../core/abort.ts";

/** Health check options for leader election. */
export interface HealthCheckOptions {
  /**
   * Returns whether this process is fit to lead. Called before each candidacy, and every `healthCheckMs` while leading.
   */
  healthy?: (() => boolean | Promise<boolean>) | undefined;
  /** The interval between health checks in milliseconds. Default 5,000. */
  healthCheckMs?: number | undefined;
}

/** Runs the health check that keeps an unhealthy process from becoming or remaining the leader. */
export class HealthGate {
  readonly #clock: Clock;
  readonly #healthy: HealthCheckOptions["healthy"];
  readonly #everyMs: number;

  constructor(clock: Clock, { healthy, healthCheckMs = 5000 }: HealthCheckOptions) {
    if (!(healthCheckMs > 0)) throw new TypeError(`healthCheckMs is ${healthCheckMs}; it must be more than 0`);
    this.#clock = clock;
    this.#healthy = healthy;
    this.#everyMs = healthCheckMs;
  }

  /** Runs the health check. A check that throws counts as unhealthy. */
  async #isHealthy(): Promise<boolean> {
    try {
      return this.#healthy === undefined || (await this.#healthy());
    } catch {
      return false;
    }
  }

  /** Resolves when the process is healthy or the signal is aborted. */
  async untilHealthy(signal: AbortSignal | undefined): Promise<void> {
    while (signal?.aborted !== true && !(await this.#isHealthy())) await pause(this.#clock, this.#everyMs, signal);
  }

  /** Calls `listener` once when the process becomes unhealthy. Returns a function that stops the checks. */
  onUnhealthy(listener: (reason: Error) => void): () => void {
    if (this.#healthy === undefined) return () => undefined;
    let timer: Timer | undefined;
    let isStopped = false;
    const check = async (): Promise<void> => {
      const isHealthy = await this.#isHealthy();
      if (isStopped) return;
      if (isHealthy) timer = this.#clock.setTimer(this.#everyMs, check, { background: true });
      else listener(new Error("the health check of this process failed"));
    };
    timer = this.#clock.setTimer(this.#everyMs, check, { background: true });
    return () => {
      isStopped = true;
      timer?.cancel();
    };
  }
}
