import { useEffect, useState } from "preact/hooks";
import { wasAborted } from "../gateway/request.ts";

/** The state of a polled resource. */
export interface Polled<T> {
  /** The latest value, or undefined before the first response. */
  readonly value: T | undefined;
  /** The error message, if the latest poll failed. */
  readonly problem: string | undefined;
  /** True until the first poll for the current key has ended. Meanwhile, the other fields belong to the previous key. */
  readonly isLoading: boolean;
}

/**
 * The minimum pause between polls, as a multiple of the last poll's duration. Expensive requests are therefore sent
 * less often.
 */
const PAUSE_FACTOR = 5;
const MAX_PAUSE_MS = 15_000;

export interface PollOptions {
  /**
   * Starts a poll every `intervalMs`, or as soon as the previous one has ended. It is for requests that are slow because they
   * wait for a server that hangs, not because they are expensive.
   */
  readonly keepsRate?: boolean;
}

/** Calls `read` periodically while the component is mounted. Changing `key` restarts the polling. */
export function usePolled<T>(
  key: string,
  intervalMs: number,
  read: (signal: AbortSignal) => Promise<T>,
  { keepsRate = false }: PollOptions = {},
): Polled<T> {
  const [polled, setPolled] = useState<{ key?: string; value?: T; problem?: string }>({});
  useEffect(() => {
    const stop = new AbortController();
    let timer = 0;
    const poll = async () => {
      const startedMs = performance.now();
      // Do not poll in a background tab.
      if (document.visibilityState === "visible") {
        try {
          const value = await read(stop.signal);
          // A late response must not replace the value for a newer key.
          if (stop.signal.aborted) return;
          setPolled({ key, value });
        } catch (error) {
          if (wasAborted(error)) return;
          setPolled((old) => ({ ...(old.key === key ? old : { key }), problem: (error as Error).message }));
        }
      }
      const durationMs = performance.now() - startedMs;
      const pauseMs = keepsRate
        ? Math.max(0, intervalMs - durationMs)
        : Math.min(Math.max(intervalMs, PAUSE_FACTOR * durationMs), MAX_PAUSE_MS);
      if (!stop.signal.aborted) timer = window.setTimeout(() => void poll(), pauseMs);
    };
    void poll();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [key]);
  return { value: polled.value, problem: polled.problem, isLoading: polled.key !== key };
}
