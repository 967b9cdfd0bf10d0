import type { LogFields, Logger } from "./logger.ts";

export interface LogThrottleOptions {
  readonly logger: Logger;
  /** Returns the time in milliseconds on a monotonic clock. */
  readonly now: () => number;
  /** The number of lines written per message and interval. Default 10. */
  readonly burst?: number;
  /** The length of an interval in milliseconds. Default 10 000. */
  readonly intervalMs?: number;
  /** The number of distinct messages tracked. All further messages share one rate limit. Default 100. */
  readonly maxKinds?: number;
}

type Level = "info" | "warn" | "error";

interface Allowance {
  /** The level of the last suppressed line. */
  level: Level;
  startedMs: number;
  written: number;
  suppressed: number;
}

/**
 * Rate-limits repeated log lines. For each message, the first few lines in an interval are written and the rest are
 * counted. The next line with that message, or `flush`, reports the count. Without this, many misbehaving clients, or
 * one that keeps reconnecting, could fill the log.
 *
 * Invariant: at most `burst` lines per message and interval, and at most `maxKinds` messages are tracked.
 */
export class LogThrottle {
  readonly #logger: Logger;
  readonly #now: () => number;
  readonly #burst: number;
  readonly #intervalMs: number;
  readonly #maxKinds: number;
  readonly #allowances = new Map<string, Allowance>();

  constructor(options: LogThrottleOptions) {
    this.#logger = options.logger;
    this.#now = options.now;
    this.#burst = options.burst ?? 10;
    this.#intervalMs = options.intervalMs ?? 10_000;
    this.#maxKinds = options.maxKinds ?? 100;
  }

  /** Logs a warning, unless this message has already been written `burst` times in the current interval. */
  warn(message: string, fields: LogFields = {}): void {
    this.#write("warn", message, fields);
  }

  /** Like {@link warn}, at level error. */
  error(message: string, fields: LogFields = {}): void {
    this.#write("error", message, fields);
  }

  /** Like {@link warn}, at level info. */
  info(message: string, fields: LogFields = {}): void {
    this.#write("info", message, fields);
  }

  #write(level: Level, message: string, fields: LogFields): void {
    const suppressed = this.#admit(level, message);
    if (suppressed === undefined) return;
    this.#logger[level](message, suppressed === 0 ? fields : { ...fields, alsoSuppressed: suppressed });
  }

  /** Logs the counts of suppressed lines, one line per message. Call it periodically and before stopping. */
  flush(): void {
    const now = this.#now();
    for (const [message, allowance] of this.#allowances) {
      if (allowance.suppressed > 0) this.#logger[allowance.level](message, { alsoSuppressed: allowance.suppressed });
      allowance.suppressed = 0;
      if (now - allowance.startedMs >= this.#intervalMs) this.#allowances.delete(message);
    }
  }

  /** Returns the number of lines suppressed before this one, or undefined if this one must be suppressed too. */
  #admit(level: Level, message: string): number | undefined {
    const now = this.#now();
    const allowance = this.#allowanceOf(message, now);
    if (now - allowance.startedMs >= this.#intervalMs) {
      allowance.startedMs = now;
      allowance.written = 0;
    }
    if (allowance.written >= this.#burst) {
      allowance.level = level;
      allowance.suppressed++;
      return undefined;
    }
    allowance.written++;
    const { suppressed } = allowance;
    allowance.suppressed = 0;
    return suppressed;
  }

  #allowanceOf(message: string, now: number): Allowance {
    const existingAllowance = this.#allowances.get(message);
    if (existingAllowance !== undefined) return existingAllowance;
    const name = this.#allowances.size < this.#maxKinds ? message : "other warnings";
    const allowance = this.#allowances.get(name) ?? { level: "warn", startedMs: now, written: 0, suppressed: 0 };
    this.#allowances.set(name, allowance);
    return allowance;
  }
}
