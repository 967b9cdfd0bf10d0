import { setTimeout as wait } from "node:timers/promises";

const WRITE_INTERVAL_MS = 10;
const RECOVERY_DEADLINE_MS = 60_000;

/**
 * Repeats `write`, calls `injectFault` after `leadInMs`, and returns the longest time between two acknowledged writes
 * from then on. Failed writes are retried.
 *
 * A signal takes effect with a delay, so a write can still succeed right after the fault. The measurement therefore ends
 * only when a write succeeds that was sent at least `settleMs` after the fault.
 *
 * @throws Error if no write succeeds for a minute.
 */
export async function writePauseMs(
  write: () => Promise<unknown>,
  injectFault: () => void,
  { leadInMs = 3000, settleMs = 1000 } = {},
): Promise<number> {
  /** Retries until a write succeeds, and returns the time at which that write was sent. */
  const writeOnce = async (): Promise<number> => {
    const deadlineMs = performance.now() + RECOVERY_DEADLINE_MS;
    for (;;) {
      await wait(WRITE_INTERVAL_MS);
      const sentMs = performance.now();
      try {
        await write();
        return sentMs;
      } catch (cause) {
        if (performance.now() > deadlineMs)
          throw new Error(`no write succeeded within ${RECOVERY_DEADLINE_MS} ms`, { cause });
      }
    }
  };
  const leadInEndMs = performance.now() + leadInMs;
  do await writeOnce();
  while (performance.now() < leadInEndMs);
  injectFault();
  const faultMs = performance.now();
  let acknowledgedMs = faultMs;
  let longestMs = 0;
  for (;;) {
    const sentMs = await writeOnce();
    const nowMs = performance.now();
    longestMs = Math.max(longestMs, nowMs - acknowledgedMs);
    acknowledgedMs = nowMs;
    if (sentMs >= faultMs + settleMs) return longestMs;
  }
}
