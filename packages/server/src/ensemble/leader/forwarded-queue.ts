import { Fifo } from "@vivarium/core/base";
import type { QuorumPacket } from "@vivarium/core/protocol";
import type { Clock, TurnClock } from "@vivarium/core/runtime";
import type { ServerStats } from "../../metrics/index.ts";
import { LIGHT_WRITE_BYTES, type WriteGate } from "../../requests/index.ts";
import type { Scheduler, Task } from "../../scheduler/index.ts";
import type { LeaderOutput } from "../../zab/index.ts";
import { requestBytes } from "./forwarded-limits.ts";

/**
 * A message that a learner sends on behalf of a client. Order matters, because a revalidation changes which server owns
 * the session.
 */
export type Forwarded = LeaderOutput & { type: "request" | "revalidate" };
/** A message that owns its data, so that it may wait. */
type KeptForwarded = Forwarded & ({ type: "revalidate" } | { packet: QuorumPacket });

/** The approximate memory used by a queued request, excluding its data and identities. */
const OVERHEAD_BYTES = 256;
/** The number of small requests between two checks of the time budget. */
const REQUESTS_PER_TIME_CHECK = 16;

export interface ForwardedQueueOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly turn: TurnClock;
  readonly stats: ServerStats;
  readonly scheduler: Scheduler;
  /** While it is closed, all requests wait. They then take the memory that they would otherwise take as proposals. */
  readonly writeGate: WriteGate;
  /** Above this many queued bytes, requests are handled immediately, however long the event-loop turn takes. */
  readonly limitBytes: number;
  handle(forwarded: Forwarded): void;
  /** Whether the learner's connection is still open. Queued requests from a closed connection are dropped. */
  isConnected(forwarded: Forwarded): boolean;
  /** Called after a later turn has handled queued requests, to flush their output. */
  endOfTurn(): void;
}

/**
 * Spreads a burst of forwarded requests over several turns of the leader's event loop, in order of arrival.
 *
 * The leader keeps reading from its learners while requests are queued. Pausing their connections would delay the ACKs
 * and ping responses behind those requests, and the leader would drop healthy followers.
 */
export class ForwardedQueue {
  readonly #options: ForwardedQueueOptions;
  readonly #waiting = new Fifo<{ forwarded: KeptForwarded; queuedMs: number }>();
  readonly #task: Task;
  #waitingBytes = 0;
  /** The size of the requests that have arrived at the closed gate, and wait there. */
  #gatedBytes = 0;
  #uncheckedCount = 0;
  /** True from the moment that a turn runs out of time until the task has emptied the queue. */
  #isDeferred = false;
  #isStopped = false;

  constructor(options: ForwardedQueueOptions) {
    this.#options = options;
    this.#task = options.scheduler.task(
      () => !this.#isStopped && this.#mayHandle() && this.#handleNext(),
      () => this.#afterSteps(),
    );
  }

  get waitingBytes(): number {
    return this.#waitingBytes + this.#gatedBytes;
  }

  /**
   * Handles a request now if the time budget allows, and otherwise queues a copy. Its data is borrowed for this call
   * only.
   */
  push(forwarded: Forwarded): void {
    const { writeGate, isConnected } = this.#options;
    if (writeGate.isOpen()) return this.#admit(forwarded);
    // The gate keeps the order between a revalidation and a resumption of the same session on the leader.
    const kept = copyOf(forwarded);
    this.#gatedBytes += sizeOf(kept);
    writeGate.whenOpen(() => {
      this.#gatedBytes -= sizeOf(kept);
      if (!this.#isStopped && isConnected(kept)) this.#admit(kept);
    });
  }

  #admit(forwarded: Forwarded): void {
    const { clock, stats } = this.#options;
    stats.pipeline.forwardedQueueSize.add(this.#waiting.length);
    if (!this.#isDeferred) {
      stats.pipeline.forwardedWait.add(0);
      return this.#handleNow(forwarded);
    }
    this.#waiting.push({ forwarded: copyOf(forwarded), queuedMs: clock.monotonicMs() });
    this.#waitingBytes += sizeOf(forwarded);
    while (this.#waitingBytes > this.#options.limitBytes && this.#mayHandle()) this.#handleNext();
  }

  /** Whether the gate is open. If not, the task runs when it opens. */
  #mayHandle(): boolean {
    const { writeGate } = this.#options;
    if (writeGate.isOpen()) return true;
    writeGate.whenOpen(this.#task.schedule);
    return false;
  }

  /** Drops the queued requests at the end of the term. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Marks the current request as one that can be slow although it is small, so that the time is checked after it. */
  markSlow(): void {
    this.#uncheckedCount = REQUESTS_PER_TIME_CHECK;
  }

  #handleNow(forwarded: Forwarded): void {
    const { scheduler, turn, handle } = this.#options;
    scheduler.begin(turn.monotonicMs);
    handle(forwarded);
    if (++this.#uncheckedCount < REQUESTS_PER_TIME_CHECK && sizeOf(forwarded) <= LIGHT_WRITE_BYTES) return;
    this.#uncheckedCount = 0;
    this.#isDeferred = scheduler.isExhausted();
    if (this.#isDeferred) this.#task.schedule();
  }

  /** Handles the oldest queued request. Returns false if there is none. */
  #handleNext(): boolean {
    const { clock, stats, isConnected, handle } = this.#options;
    const next = this.#waiting.shift();
    if (next === undefined) return false;
    const { forwarded, queuedMs } = next;
    stats.pipeline.forwardedWait.add(clock.monotonicMs() - queuedMs);
    this.#waitingBytes -= sizeOf(forwarded);
    if (!this.#isStopped && isConnected(forwarded)) handle(forwarded);
    return true;
  }

  #afterSteps(): void {
    this.#isDeferred = this.#waiting.length > 0;
    if (!this.#isStopped) this.#options.endOfTurn();
  }
}

function sizeOf(forwarded: Forwarded): number {
  return OVERHEAD_BYTES + (forwarded.type === "request" ? requestBytes(forwarded.packet) : 0);
}

function copyOf(forwarded: Forwarded): KeptForwarded {
  if (forwarded.type !== "request") return forwarded;
  const { packet } = forwarded;
  return { ...forwarded, packet: { ...packet, data: packet.data && Uint8Array.prototype.slice.call(packet.data) } };
}
