/**
 * Listening, tried again: a server that was just restarted may find its port not yet free, and one that was just deployed
 * its own name not yet known. Each try looks the name up anew.
 */
import type { Clock } from "@vivarium/core/runtime";

export interface ListenRetry {
  readonly clock: Clock;
  /** Tries before it is given up; 0 for no end. While this server's own name is unknown, none is counted. */
  readonly attempts: number;
  readonly onFailure: (error: Error) => void;
  /** Nobody wants to listen any more. */
  readonly isOver: () => boolean;
}

/** What the operating system says of a host name that it cannot turn into an address. */
export const UNKNOWN_NAME: ReadonlySet<unknown> = new Set(["ENOTFOUND", "EAI_AGAIN", "EAI_NODATA", "EAI_FAIL"]);

const PAUSE_MS = 1000;

/** What `listen` resolves with, or null when it is over. @throws the error of the last try */
export async function listenPersistently<T>(listen: () => Promise<T>, retry: ListenRetry): Promise<T | null> {
  let failures = 0;
  while (!retry.isOver()) {
    try {
      return await listen();
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      if (!isOfUnknownName(error) && ++failures === retry.attempts) throw error;
      retry.onFailure(error);
      await new Promise<void>((resolve) => retry.clock.setTimer(PAUSE_MS, resolve));
    }
  }
  return null;
}

function isOfUnknownName(error: Error): boolean {
  const reason = error.cause instanceof Error ? error.cause : error;
  return "code" in reason && UNKNOWN_NAME.has(reason.code);
}
