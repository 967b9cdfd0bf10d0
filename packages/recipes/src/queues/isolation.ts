import { type Deadline, isClientTerminated, sessionEventWhere, withDeadline } from "@vivarium/client/internal";
import { perClient } from "../core/per-client.ts";
import { until } from "../core/until.ts";
import { type Entry, REPEATED_CRASHES } from "./entry-names.ts";
import type { EntryStore } from "./entry-store.ts";
import { type GateTicket, JobGate } from "./job-gate.ts";
import type { QueueSettings } from "./queue-options.ts";

/** How long a queue's workers first take no items, while an entry waits for their running jobs. */
const QUEUE_TIMEOUT_MS = 30_000;
/** How long the jobs of different queues wait for each other. Without a limit, a job that awaits another could deadlock. */
const CLIENT_TIMEOUT_MS = 60_000;

/** A crash ends the jobs of all queues in the process. The client stands for the process. */
const clientGateOf = perClient(
  (zk) => new JobGate(zk.environment.clock, { timeoutMs: CLIENT_TIMEOUT_MS, onTimeout: "admit" }),
);

/**
 * Runs an entry alone after repeated crashes. A crash does not show which of the running jobs caused it, so they would
 * otherwise be retried together until all of them are dead letters.
 *
 * Invariant: a worker waits here before it locks an entry. A crash uses up an attempt of every locked entry, even if its
 * job has not started, and another worker may be able to run the entry sooner.
 */
export class Isolation<T> {
  readonly #settings: QueueSettings<T>;
  readonly #gates: readonly JobGate[];

  constructor(settings: QueueSettings<T>) {
    const { zk } = settings;
    this.#settings = settings;
    const queueGate = new JobGate(zk.environment.clock, { timeoutMs: QUEUE_TIMEOUT_MS, onTimeout: "refuse" });
    this.#gates = [queueGate, clientGateOf(zk)];
  }

  /**
   * Waits until the job of an entry may run.
   * @returns A function to call when the job has ended, or null if the worker should continue with another entry.
   */
  async admit(store: EntryStore<T>, entry: Entry, deadline: Deadline): Promise<(() => void) | null> {
    const { zk } = this.#settings;
    // No job can start on a terminated client. The attempt to lock the entry reports that, which ends the worker.
    if (isClientTerminated(zk)) return () => undefined;
    const [terminated, stopListening] = sessionEventWhere(zk, () => isClientTerminated(zk));
    const watch = this.#mustRunAlone(entry) ? new AbortController() : undefined;
    const taken = watch && this.#untilTaken(store, entry, watch.signal);
    const interruptions = [terminated.then(() => true), ...(taken ? [taken] : [])];
    const tickets: GateTicket[] = [];
    const leave = (): void => {
      for (const ticket of tickets) ticket.leave();
    };
    try {
      for (const gate of this.#gates) {
        const ticket = gate.enter(taken !== undefined);
        tickets.push(ticket);
        if (await deadline.wait(Promise.race([ticket.isAdmitted, ...interruptions]))) continue;
        leave();
        this.#settings.skipped.postpone(store.pathOf(entry));
        return null;
      }
      return leave;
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
   * Resolves with false once the entry is locked or gone. All workers see the entry and start to wait for their jobs, but
   * only the first needs to finish that wait.
   */
  #untilTaken(store: EntryStore<T>, entry: Entry, signal: AbortSignal): Promise<false> {
    const { zk, path } = this.#settings;
    return new Promise((resolve) => {
      withDeadline(
        zk,
        { signal },
        { op: "run", path },
        (deadline) =>
          until(zk, deadline, async (reader) => {
            const isLocked = (await reader.stat(`${store.locks.path}/${entry.name}`)) !== null;
            return isLocked || !(await reader.stat(store.pathOf(entry))) ? false : undefined;
          }),
        // The attempt to lock the entry reports any lasting error.
      ).then(resolve, () => undefined);
    });
  }
}
