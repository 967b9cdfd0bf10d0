/** Observes the memory of a server under attack. */
import { setTimeout as sleep } from "node:timers/promises";
import { fourLetterWord, type ServerProcess } from "@vivarium/test-support/processes";

/**
 * Returns the server's peak resident memory.
 *
 * @throws Error if the server has exited or has ever exceeded the limit.
 */
export function checkPeakMemory(server: ServerProcess, limitBytes: number): number {
  const { ended, port, peakResidentBytes: peak } = server;
  if (ended) throw new Error(`the server on port ${port} has exited`);
  if (peak === undefined)
    throw new Error(`cannot read the peak memory of the server on port ${port}; this test needs Linux`);
  if (peak > limitBytes) {
    throw new Error(`the server on port ${port} used ${megabytes(peak)}; its memoryLimit is ${megabytes(limitBytes)}`);
  }
  return peak;
}

/** Returns the output of `mntr`. Retries while the server is still closing the attackers' connections. */
export async function metricsOf(port: number, deadlineMs: number): Promise<string> {
  const untilMs = performance.now() + deadlineMs;
  for (;;) {
    try {
      return await fourLetterWord(port, "mntr");
    } catch (error) {
      if (performance.now() > untilMs) throw error;
      await sleep(100);
    }
  }
}

export function megabytes(bytes: number): string {
  return `${Math.round(bytes / 2 ** 20)} MB`;
}
