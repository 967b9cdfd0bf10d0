import { NotReadOnlyError, SessionMovedError, ThrottledOpError } from "@vivarium/client";
import type { Deadline } from "@vivarium/client/internal";

/** A few conflicts in a row are normal, so the first retries are not delayed. */
const IMMEDIATE_RETRIES = 4;
const FIRST_DELAY_MS = 50;
const MAX_DELAY_MS = 1000;

/** Returns the delay before the next attempt after `failures` consecutive failures. It doubles up to one second. */
export function retryDelayMs(failures: number): number {
  if (failures <= IMMEDIATE_RETRIES) return 0;
  return Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** (failures - IMMEDIATE_RETRIES - 1));
}

/** Errors that mean that a request cannot be served at present: the server has no quorum, or either side is overloaded. */
export const REFUSALS = [NotReadOnlyError, SessionMovedError, ThrottledOpError];

/** Repeats `call` with backoff while it is refused. Use it for background work, which has no caller that could retry. */
export async function retryWhileRefused<T>(deadline: Deadline, call: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await call();
    } catch (error) {
      if (!REFUSALS.some((refusal) => error instanceof refusal)) throw error;
    }
    await deadline.sleep(retryDelayMs(failures));
  }
}
