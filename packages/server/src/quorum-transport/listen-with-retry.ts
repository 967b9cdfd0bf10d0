import type { Clock } from "@vivarium/core/runtime";

/** The value of `attempts` that retries forever. */
export const UNLIMITED_ATTEMPTS = 0;

export interface ListenRetry {
  readonly clock: Clock;
  /**
   * The maximum number of attempts, or 0 for unlimited. Failures to resolve this server's host name are not counted.
   */
  readonly attempts: number;
  readonly onFailure: (error: Error) => void;
  /** Returns true to stop retrying. */
  readonly isCancelled: () => boolean;
}

/** The error codes for a host name that does not resolve. */
export const DNS_FAILURE_CODES: ReadonlySet<unknown> = new Set(["ENOTFOUND", "EAI_AGAIN", "EAI_NODATA", "EAI_FAIL"]);

const PAUSE_MS = 1000;

/**
 * Retries `listen`. After a restart the port may still be in use, and after a deployment the host name may not resolve
 * yet. Each attempt resolves the name again.
 * @returns the result of `listen`, or null if cancelled
 * @throws the error of the last attempt
 */
export async function listenWithRetry<T>(listen: () => Promise<T>, retry: ListenRetry): Promise<T | null> {
  let failures = 0;
  while (!retry.isCancelled()) {
    try {
      return await listen();
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      if (!isDnsFailure(error) && ++failures === retry.attempts) throw error;
      retry.onFailure(error);
      await new Promise<void>((resolve) => retry.clock.setTimer(PAUSE_MS, resolve));
    }
  }
  return null;
}

function isDnsFailure(error: Error): boolean {
  const reason = error.cause instanceof Error ? error.cause : error;
  return "code" in reason && DNS_FAILURE_CODES.has(reason.code);
}
