import { setTimeout as delay } from "node:timers/promises";

export interface UntilOptions {
  /** Default: 20,000. */
  readonly timeoutMs?: number;
  /** The pause between two attempts. Default: 40. */
  readonly everyMs?: number;
  /** Whether an error of the probe counts as "not yet". If false, the wait rejects with that error. Default: true. */
  readonly retriesErrors?: boolean;
}

type Truthy<T> = Exclude<T, false | null | undefined>;

/**
 * Polls `probe` until it returns a truthy value, and returns that value.
 *
 * @param description completes "waited 100 ms for"
 * @throws Error at the timeout, with the description and the probe's last error.
 */
export async function until<T>(
  description: string,
  probe: () => T | Promise<T>,
  { timeoutMs = 20_000, everyMs = 40, retriesErrors = true }: UntilOptions = {},
): Promise<Truthy<T>> {
  const deadlineMs = performance.now() + timeoutMs;
  let lastError = "";
  for (;;) {
    try {
      const value = await probe();
      if (value) return value as Truthy<T>;
    } catch (error) {
      if (!retriesErrors) throw error;
      lastError = ` (${error instanceof Error ? error.message : error})`;
    }
    if (performance.now() >= deadlineMs) throw new Error(`waited ${timeoutMs} ms for ${description}${lastError}`);
    await delay(everyMs);
  }
}
