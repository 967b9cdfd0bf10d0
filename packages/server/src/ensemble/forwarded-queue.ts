/** Spreads a burst of forwarded requests over several turns of the leader's event loop. */
import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { LeaderOutput } from "../zab/index.ts";
import type { TurnSlice } from "./turn-slice.ts";

/** What a learner asks on behalf of a client. The order matters: a revalidation changes who may write in a session. */
export type Forwarded = LeaderOutput & { type: "request" | "revalidate" };

/** The approximate memory of a waiting request besides its data. */
const OVERHEAD_BYTES = 256;

export interface ForwardedQueueOptions {
  readonly clock: Pick<Clock, "defer">;
  readonly slice: TurnSlice;
  /** Beyond this many waiting bytes, requests are handled at once however long the turn becomes. */
  readonly limitBytes: number;
  handle(forwarded: Forwarded): void;
  /** Whether its connection is still open. The rest of a closed connection's requests are dropped. */
  isConnected(forwarded: Forwarded): boolean;
  /** Called after a later turn has handled waiting requests: their output must leave. */
  endOfTurn(): void;
}

/**
 * The requests of learners that a leader has had no time for yet, in their order of arrival. It is nearly always empty.
 *
 * The leader goes on reading its learners meanwhile. Pausing their connections instead would hold back the
 * acknowledgements and ping replies behind those requests, and the leader would drop healthy followers.
 */
export class ForwardedQueue {
  readonly #options: ForwardedQueueOptions;
  readonly #waiting = new Fifo<Forwarded>();
  #waitingBytes = 0;
  /** This turn has had its slice, and a later one will go on. */
  #isDeferred = false;
  #isStopped = false;

  constructor(options: ForwardedQueueOptions) {
    this.#options = options;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Handles a request now if the turn has time, and otherwise later. Its data is borrowed for this call only. */
  push(forwarded: Forwarded): void {
    if (!this.#isDeferred) return this.#handle(forwarded);
    this.#waiting.push(copyOf(forwarded));
    this.#waitingBytes += sizeOf(forwarded);
    while (this.#waitingBytes > this.#options.limitBytes) this.#handleNext();
  }

  /** The term is over: waiting requests are dropped. */
  stop(): void {
    this.#isStopped = true;
  }

  #handle(forwarded: Forwarded): void {
    const { clock, slice, handle } = this.#options;
    slice.begin();
    handle(forwarded);
    if (this.#isDeferred || !slice.isOverAfter(sizeOf(forwarded))) return;
    this.#isDeferred = true;
    clock.defer(() => this.#goOn());
  }

  #handleNext(): void {
    const forwarded = this.#waiting.shift();
    if (forwarded === undefined) return;
    this.#waitingBytes -= sizeOf(forwarded);
    if (!this.#isStopped && this.#options.isConnected(forwarded)) this.#handle(forwarded);
  }

  #goOn(): void {
    if (this.#isStopped) return;
    this.#isDeferred = false;
    while (!this.#isDeferred && this.#waiting.length > 0) this.#handleNext();
    this.#options.endOfTurn();
  }
}

function sizeOf(forwarded: Forwarded): number {
  return OVERHEAD_BYTES + (forwarded.type === "request" ? (forwarded.packet.data?.length ?? 0) : 0);
}

function copyOf(forwarded: Forwarded): Forwarded {
  if (forwarded.type !== "request") return forwarded;
  const { packet } = forwarded;
  return { ...forwarded, packet: { ...packet, data: packet.data && Uint8Array.prototype.slice.call(packet.data) } };
}
