/**
 * Bounded waits for a clean-up, such as deleting a lock's node. The clean-up itself retries until it succeeds or the
 * client terminates, but no caller waits for an outage to end.
 */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Deadline, sessionEventWhere } from "@vivarium/client/internal";
import { type ErrorSource, reportError } from "./background-errors.ts";

/** The longest wait for a clean-up that the caller did not explicitly request. */
const BRIEF_WAIT_MS = 1000;

const hasLiveSession = ({ state }: ZooKeeper): boolean => state === "connected" || state === "suspended";

/** Lets a clean-up finish on its own, and reports a failure. */
export function cleanUpInBackground(source: ErrorSource, cleanUp: Promise<unknown>): void {
  cleanUp.catch((error) => reportError(source, "the clean-up failed", error));
}

/**
 * Waits for the clean-up of `close` or `release`. Resolves early once the session may have expired, because the servers
 * then delete its ephemeral nodes.
 * @param startCleanUp Called after the options are validated, even if the signal is already aborted.
 * @throws AbortError, RequestTimeoutError, TypeError for invalid options, or the error of the clean-up
 */
export async function awaitCleanUp(
  source: ErrorSource,
  op: string,
  options: WaitOptions,
  startCleanUp: () => Promise<unknown>,
): Promise<void> {
  const { zk, path } = source;
  const deadline = new Deadline(zk, options, { op, path });
  try {
    await waitWhile(
      source,
      startCleanUp(),
      () => hasLiveSession(zk),
      (done) => deadline.wait(done),
    );
  } finally {
    deadline.stop();
  }
}

/**
 * Waits for an implicit clean-up, such as the release at the end of `run`: only while the client is connected, and for
 * at most a second. The method can therefore honour its abort signal during an outage.
 * @throws The error of the clean-up, if it fails within that time.
 */
export function awaitCleanUpBriefly(source: ErrorSource, cleanUp: Promise<unknown>): Promise<void> {
  const { zk } = source;
  const limit = (done: Promise<unknown>): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const timer = zk.environment.clock.setTimer(BRIEF_WAIT_MS, () => resolve(undefined));
      void done.finally(() => timer.cancel()).then(resolve, reject);
    });
  return waitWhile(source, cleanUp, () => zk.state === "connected", limit);
}

/** Waits for `cleanUp` while `condition` holds and `limit` allows. A failure after that is reported instead. */
async function waitWhile(
  source: ErrorSource,
  cleanUp: Promise<unknown>,
  condition: () => boolean,
  limit: (done: Promise<unknown>) => Promise<unknown>,
): Promise<void> {
  if (!condition()) return cleanUpInBackground(source, cleanUp);
  const [conditionEnded, unsubscribe] = sessionEventWhere(source.zk, () => !condition());
  let thrown: unknown;
  try {
    await limit(Promise.race([cleanUp, conditionEnded]));
  } catch (error) {
    thrown = error;
    throw error;
  } finally {
    unsubscribe();
    cleanUp.catch((error) => {
      if (error !== thrown) reportError(source, "the clean-up failed", error);
    });
  }
}
