import { type Deadline, isClientTerminated, sessionEventWhere, withDeadline } from "@vivarium/client/internal";
import { perClient } from "../core/per-client.ts";
import { until } from "../core/until.ts";
import type { Entry } from "./entry-names.ts";
import type { EntryStore } from "./entry-store.ts";
import { JobGate } from "./job-gate.ts";
import type { QueueSettings } from "./queue-options.ts";

/** The number of crashes after which an entry runs alone. */
const REPEATED_CRASHES = 2;
/** How long running jobs can keep the next one waiting. */
const GATE_TIMEOUT_MS = 30_000;

/** A crash ends the jobs of all queues in the process. The client stands for the process. */
const gateOf = perClient((zk) => new JobGate(zk.environment.clock, GATE_TIMEOUT_MS));

/**
 * Runs an entry alone after repeated crashes. A crash does not show which of the running jobs caused it, so they would
 * otherwise be retried together until all of them are dead letters.
 *
 * Invariant: a worker waits here before it locks an entry. A crash uses up an attempt of every locked entry, even if its
 * job has not started, and another worker may be able to run the entry sooner.
 */
export class Isolation<T> {
  readonly #settings: QueueSettings<T>;

  constructor(settings: QueueSettings<T>) {
    this.#settings = settings;
  }

  /**
   * Waits until the job of an entry may run.
   * @returns A function to call when the job has ended, or null if another consumer has taken the entry.
   */
  async admit(store: EntryStore<T>, entry: Entry, deadline: Deadline): Promise<(() => void) | null> {
    const { zk } = this.#settings;
    // No job can start on a terminated client. The attempt to lock the entry reports that, which ends the worker.
    if (isClientTerminated(zk)) return () => undefined;
    const mustRunAlone = this.#mustRunAlone(entry);
    const { admitted, leave } = gateOf(zk).enter(mustRunAlone);
    // Setting up a wait for every job would cost a tenth of the throughput.
    if (admitted === null) return leave;
    const [terminated, stopListening] = sessionEventWhere(zk, () => isClientTerminated(zk));
    const watch = mustRunAlone ? new AbortController() : undefined;
    const taken = watch && this.#untilTaken(store, entry, watch.signal);
    const interruptions = [terminated, ...(taken ? [taken] : [])];
    try {
      if ((await deadline.wait(Promise.race([admitted, ...interruptions]))) !== "taken") return leave;
      leave();
      return null;
    } catch (error) {
      leave();
      throw error;
    } finally {
      stopListening();
      watch?.abort();
    }
  }

  /** One crash may be an ordinary restart, so it counts only if the next one would make the entry a dead letter. */
  #mustRunAlone({ crashes, failures }: Entry): boolean {
    return crashes >= REPEATED_CRASHES || (crashes > 0 && failures + 1 >= this.#settings.maxAttempts);
  }

  /**
   * Resolves once the entry is locked or gone. All workers see the entry and start to wait for their jobs, but
   * only the first needs to finish that wait.
   */
  #untilTaken(store: EntryStore<T>, entry: Entry, signal: AbortSignal): Promise<"taken"> {
    const { zk, path } = this.#settings;
    return new Promise((resolve) => {
      withDeadline(
        zk,
        { signal },
        { op: "run", path },
        (deadline) =>
          until(zk, deadline, async (reader) => {
            const isLocked = (await reader.stat(`${store.locks.path}/${entry.name}`)) !== null;
            return isLocked || !(await reader.stat(store.pathOf(entry))) ? ("taken" as const) : undefined;
          }),
        // The attempt to lock the entry reports any lasting error.
      ).then(resolve, () => undefined);
    });
  }
}
