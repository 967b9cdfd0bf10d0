import { RequestError, type ZooKeeper } from "@vivarium/client";
import { type Deadline, ignoring, NO_TIMEOUT, parentOf } from "@vivarium/client/internal";
import type { JournalOptions } from "../core/journal.ts";
import { Ticket, TicketHistory, writerQueuePath } from "./writer-queue.ts";

/** How long the result of a probe is reused. On a fast network, most writes therefore need no additional request. */
const PROBE_INTERVAL_MS = 5;
/** A ticket may stay at the head of a queue for this long, plus twice the duration of the previous attempt. */
const BASE_LIMIT_MS = 1000;
const MAX_LIMIT_MS = 30_000;
/** The number of queues that one attempt joins. It bounds the size of that request. */
const MAX_QUEUES = 100;

interface NodeState {
  /** The possible paths of the node's queue, in order of preference. */
  readonly queues: readonly string[];
  probedAtMs: number;
}

/**
 * Keeps an optimistic retry loop from starving, and from starving others.
 *
 * Backoff cannot do that: an attempt succeeds only if no other client writes for a whole round trip, and a nearer client
 * that never loses does not know that another is waiting. So a transaction that loses a conflict joins a FIFO queue for
 * the node, and a transaction that finds such a queue joins it instead of writing.
 *
 * The queues affect only the order of attempts. Correctness rests on the version checks, so a transaction proceeds
 * without a queue if it cannot use it.
 */
export class Contention {
  readonly #zk: ZooKeeper;
  readonly #options: JournalOptions;
  readonly #nodes = new Map<string, NodeState>();
  /** The nodes for which the next attempt waits. */
  readonly #contendedPaths = new Set<string>();
  /** The queues that had waiters at their last probe. */
  readonly #busyQueues = new Set<string>();
  readonly #unusableQueues = new Set<string>();
  #ticket: Ticket | undefined;
  #attemptStartMs = 0;
  #history = new TicketHistory();

  constructor(zk: ZooKeeper, options: JournalOptions) {
    this.#zk = zk;
    this.#options = options;
  }

  #stateOf(path: string): NodeState {
    let state = this.#nodes.get(path);
    if (state === undefined) {
      const { journalPath } = this.#options;
      const parents = journalPath === undefined ? [parentOf(path), path] : [journalPath];
      const queues = parents.map((parent) => writerQueuePath(this.#zk, parent, path));
      state = { queues, probedAtMs: Number.NEGATIVE_INFINITY };
      this.#nodes.set(path, state);
    }
    return state;
  }

  #usableQueues(path: string): string[] {
    return this.#stateOf(path).queues.filter((queue) => !this.#unusableQueues.has(queue));
  }

  startAttempt(): void {
    this.#attemptStartMs = this.#zk.environment.clock.monotonicMs();
  }

  /** Asks whether a node has waiters. Responses arrive in order, so the result is known after the caller's next request. */
  async probe(path: string): Promise<void> {
    const zk = this.#zk;
    const state = this.#stateOf(path);
    const nowMs = zk.environment.clock.monotonicMs();
    if (nowMs - state.probedAtMs < PROBE_INTERVAL_MS || zk.state !== "connected") return;
    state.probedAtMs = nowMs;
    const probeQueue = async (queue: string): Promise<void> => {
      if (this.#ticket?.queues.includes(queue) === true) return;
      const stat = await zk.exists(queue, NO_TIMEOUT).catch(ignoring(RequestError));
      if (stat !== null && stat.numChildren > 0) this.#busyQueues.add(queue);
      else this.#busyQueues.delete(queue);
    };
    await Promise.all(this.#usableQueues(path).map(probeQueue));
  }

  /** Whether a write to `path` would overtake waiters. If so, the next attempt waits behind them. */
  mustYield(path: string): boolean {
    const joined = this.#ticket?.queues ?? [];
    if (this.#busyQueues.size === 0 || joined.length === MAX_QUEUES) return false;
    const hasWaiters = this.#usableQueues(path).some((queue) => this.#busyQueues.has(queue) && !joined.includes(queue));
    if (hasWaiters) this.#contendedPaths.add(path);
    return hasWaiters;
  }

  /** Records that another client changed a node during an attempt. */
  noteConflict(path: string): void {
    this.#contendedPaths.add(path);
  }

  /**
   * Waits until the next attempt may start: for a random time whose limit doubles with each failed attempt, and then in
   * the queues of the contended nodes. The backoff matters only if a writer does not use the queues.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError
   */
  async waitToRetry(deadline: Deadline, failedAttempts: number, maxBackoffMs: number): Promise<void> {
    const { clock, random } = this.#zk.environment;
    const limitMs = Math.min(MAX_LIMIT_MS, BASE_LIMIT_MS + 2 * (clock.monotonicMs() - this.#attemptStartMs));
    await deadline.sleep(random.int(Math.min(maxBackoffMs, 2 ** (failedAttempts - 1))));
    const queues = [...this.#contendedPaths].flatMap((path) =>
      this.#usableQueues(path).filter((queue, index) => index === 0 || this.#busyQueues.has(queue)),
    );
    if (queues.length === 0) return;
    const ticket = new Ticket(this.#zk, [...new Set(queues)].slice(0, MAX_QUEUES), limitMs, this.#history);
    this.#ticket = ticket;
    try {
      await ticket.wait(this.#options.acl, deadline);
    } catch (error) {
      this.leaveQueues();
      if (!(error instanceof RequestError)) throw error;
      deadline.check();
      for (const queue of ticket.refusedBy) this.#unusableQueues.add(queue);
    }
  }

  /** Lets the next waiters proceed. The requests are sent at once, so they can be pipelined with a commit. */
  leaveQueues(): void {
    if (this.#ticket === undefined) return;
    this.#ticket.leave();
    this.#ticket = undefined;
    for (const state of this.#nodes.values()) state.probedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Ends a retry loop. The instance can then serve another one. */
  finish(): void {
    this.leaveQueues();
    this.#history = new TicketHistory();
    this.#contendedPaths.clear();
    this.#unusableQueues.clear();
  }
}
