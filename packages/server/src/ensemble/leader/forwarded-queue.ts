import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { ServerStats } from "../../service/index.ts";
import type { LeaderOutput } from "../../zab/index.ts";
import type { TurnSlice } from "../term/turn-slice.ts";
import { requestBytes } from "./forwarded-limits.ts";

/**
 * A message that a learner sends on behalf of a client. Order matters, because a revalidation changes which server owns
 * the session.
 */
export type Forwarded = LeaderOutput & { type: "request" | "revalidate" };

/** The approximate memory used by a queued request, excluding its data and identities. */
const OVERHEAD_BYTES = 256;

export interface ForwardedQueueOptions {
  readonly clock: Pick<Clock, "defer" | "monotonicMs">;
  readonly stats: ServerStats;
  readonly slice: TurnSlice;
  /** Above this many queued bytes, requests are handled immediately, however long the event-loop turn takes. */
  readonly limitBytes: number;
  handle(forwarded: Forwarded): void;
  /** Whether the learner's connection is still open. Queued requests from a closed connection are dropped. */
  isConnected(forwarded: Forwarded): boolean;
  /** Called after a later turn has handled queued requests, to flush their output. */
  endOfTurn(): void;
}

/**
 * Spreads a burst of forwarded requests over several turns of the leader's event loop, in order of arrival. The queue
 * is nearly always empty.
 *
 * The leader keeps reading from its learners while requests are queued. Pausing their connections would delay the ACKs
 * and ping responses behind those requests, and the leader would drop healthy followers.
 */
export class ForwardedQueue {
  readonly #options: ForwardedQueueOptions;
  readonly #waiting = new Fifo<{ forwarded: Forwarded; queuedMs: number }>();
  #waitingBytes = 0;
  /** True if processing resumes in a later turn, because the time slice is used up. */
  #isDeferred = false;
  #isStopped = false;

  constructor(options: ForwardedQueueOptions) {
    this.#options = options;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /**
   * Handles a request now if the time slice allows, and otherwise queues a copy. Its data is borrowed for this call
   * only.
   */
  push(forwarded: Forwarded): void {
    const { clock, stats } = this.#options;
    stats.pipeline.forwardedQueueSize.add(this.#waiting.length);
    if (!this.#isDeferred) {
      stats.pipeline.forwardedWait.add(0);
      return this.#handle(forwarded);
    }
    this.#waiting.push({ forwarded: copyOf(forwarded), queuedMs: clock.monotonicMs() });
    this.#waitingBytes += sizeOf(forwarded);
    while (this.#waitingBytes > this.#options.limitBytes) this.#handleNext();
  }

  /** Drops the queued requests at the end of the term. */
  stop(): void {
    this.#isStopped = true;
  }

  #handle(forwarded: Forwarded): void {
    const { clock, slice, handle } = this.#options;
    slice.begin();
    handle(forwarded);
    if (this.#isDeferred || !slice.isExhaustedAfter(sizeOf(forwarded))) return;
    this.#isDeferred = true;
    clock.defer(() => this.#resume());
  }

  #handleNext(): void {
    const next = this.#waiting.shift();
    if (next === undefined) return;
    const { forwarded, queuedMs } = next;
    this.#options.stats.pipeline.forwardedWait.add(this.#options.clock.monotonicMs() - queuedMs);
    this.#waitingBytes -= sizeOf(forwarded);
    if (!this.#isStopped && this.#options.isConnected(forwarded)) this.#handle(forwarded);
  }

  #resume(): void {
    if (this.#isStopped) return;
    this.#isDeferred = false;
    while (this.#waiting.length > 0 && !this.#isDeferred) this.#handleNext();
    this.#options.endOfTurn();
  }
}

function sizeOf(forwarded: Forwarded): number {
  return OVERHEAD_BYTES + (forwarded.type === "request" ? requestBytes(forwarded.packet) : 0);
}

function copyOf(forwarded: Forwarded): Forwarded {
  if (forwarded.type !== "request") return forwarded;
  const { packet } = forwarded;
  return { ...forwarded, packet: { ...packet, data: packet.data && Uint8Array.prototype.slice.call(packet.data) } };
}
