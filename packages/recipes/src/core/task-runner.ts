import { pauseUnlessTerminated } from "./abort.ts";
import { type ErrorSource, reportCallbackError } from "./background-errors.ts";

const FIRST_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 5000;

/** How a task has ended. It was `stopped` if its error only means that it was told to stop. */
export type TaskOutcome =
  { readonly type: "returned" | "stopped" } | { readonly type: "failed"; readonly error: unknown };

/**
 * Runs a user's task for a long-running `run`, and never rejects. All of them follow one rule: `run` ends only on its
 * signal or timeout, when the client terminates, or on an error of the recipe's own requests that waiting cannot fix.
 * An error of the task is reported, and the recipe continues.
 * @param what What to log if the task fails, such as "the job failed".
 * @param isStop Whether an error only means that the task was told to stop. It is then not reported.
 */
export async function runTask(
  source: ErrorSource,
  what: string,
  task: () => unknown,
  isStop: (error: unknown) => boolean,
): Promise<TaskOutcome> {
  try {
    await task();
    return { type: "returned" };
  } catch (error) {
    if (isStop(error)) return { type: "stopped" };
    reportCallbackError(source, what, error);
    return { type: "failed", error };
  }
}

/**
 * Runs a task that would otherwise start again immediately after a failure. A queue and a scheduled job do not need
 * it, because they decide themselves when the next attempt is due.
 */
export class TaskRunner {
  readonly #source: ErrorSource;
  /** The delay after the previous failure, or 0 if the task has worked since then. */
  #backoffMs = 0;
  #isBackoffDue = false;

  constructor(source: ErrorSource) {
    this.#source = source;
  }

  /** Calls {@link runTask}, and counts consecutive failures. */
  async run(what: string, task: () => unknown, isStop: (error: unknown) => boolean): Promise<TaskOutcome> {
    const { clock } = this.#source.zk.environment;
    const startedMs = clock.monotonicMs();
    const outcome = await runTask(this.#source, what, task, isStop);
    this.#isBackoffDue = outcome.type === "failed";
    // Most tasks end only when they are stopped, so one that has run for a while counts as working.
    if (!this.#isBackoffDue || clock.monotonicMs() - startedMs > MAX_BACKOFF_MS) this.#backoffMs = 0;
    return outcome;
  }

  /** Waits if the task has just failed, twice as long after each consecutive failure. Release its lock first. */
  async backOff(stop: AbortSignal): Promise<void> {
    if (!this.#isBackoffDue) return;
    this.#isBackoffDue = false;
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, Math.max(FIRST_BACKOFF_MS, 2 * this.#backoffMs));
    await pauseUnlessTerminated(this.#source.zk, this.#backoffMs, stop);
  }
}
