import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { checkWaitOptions, Deadline, type DeadlineContext } from "@vivarium/client/internal";
import { linkedAbortController } from "./abort.ts";

/**
 * Runs an endless loop with the caller's wait options. `loop` must resolve once `stop` is aborted. If the caller's signal
 * caused that, `stop` has the same reason, so that a task may throw the reason of either signal.
 * @throws RequestTimeoutError if `timeoutMs` stopped the loop, TypeError for invalid options, or the error of `loop`
 */
export async function runUntilStopped(
  zk: ZooKeeper,
  options: WaitOptions,
  context: DeadlineContext,
  loop: (stop: AbortSignal) => Promise<void>,
): Promise<void> {
  checkWaitOptions(options, context);
  const timeout = new Deadline(zk, { timeoutMs: options.timeoutMs }, context);
  const stop = linkedAbortController([options.signal, timeout.signal]);
  try {
    if (!stop.signal.aborted) await loop(stop.signal);
    if (stop.signal.reason === timeout.signal?.reason) timeout.check();
  } finally {
    timeout.stop();
    stop.abort();
  }
}
