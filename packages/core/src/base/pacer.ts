import { Fifo } from "./fifo.ts";

export interface PacerOptions {
  /** Whether the server refused a request, without any effect, because of a rate limit or overload. */
  isThrottled(error: unknown): boolean;
  /** Whether a request timed out. The waiting calls are then sent together, or else each would time out in its turn. */
  isTimeout?(error: unknown): boolean;
  /** The pacer gives up if the server admits no request for this long. See also {@link PacedCall.operations}. */
  readonly patienceMs: number;
  /** Called when the pacer begins to hold requests back. */
  readonly onThrottled?: (() => void) | undefined;
  readonly clock: { monotonicMs(): number; setTimer(delayMs: number, callback: () => void): { cancel(): void } };
  readonly random: { int(limit: number): number };
}

export interface PacedCall {
  /** The number of operations in a multi. Default: 1. */
  readonly operations?: number;
  /** Waits for `turn`, and rejects earlier if the call is cancelled. `refusal` is the server's latest. */
  wait(turn: Promise<void>, refusal: unknown): Promise<void>;
}

interface Waiter {
  state: "waiting" | "admitted" | "left";
  resolve(): void;
  reject(error: unknown): void;
}

const FIRST_PAUSE_MS = 100;
const MAX_PAUSE_MS = 1000;
/** After this long without a request, the pacer forgets that it was throttled. */
const IDLE_MS = 5000;
/** A server admits a multi of any size, and then refuses requests until its operations are paid for. This is the lowest rate. */
const MAX_MS_PER_OPERATION = 1000;
const THROTTLED_BATCH_SIZE = 10;

/**
 * Sends the requests of a bulk operation as fast as the server's rate limits allow, and repeats those that it refuses.
 *
 * Requests pass unhindered until one is refused. The pacer then pauses, with exponential backoff, and continues with one
 * request in flight. That window grows by one in each round trip, as in TCP's congestion avoidance. A server delays a
 * few requests instead of refusing them, so refusals become rare.
 *
 * A repeated request takes effect after those that were sent behind it. A caller must therefore await a request before it
 * makes one that depends on it.
 */
export class Pacer {
  readonly #options: PacerOptions;
  /** The refused calls. They go before those in `#unsent`, because callers consume results in order. */
  readonly #refused = new Fifo<Waiter>();
  readonly #unsent = new Fifo<Waiter>();
  #waiting = 0;
  #inFlight = 0;
  #window = Number.POSITIVE_INFINITY;
  #pause: { cancel(): void } | undefined;
  #nextPauseMs = FIRST_PAUSE_MS;
  #refusal: unknown;
  /** The time of the first refusal since the server last admitted a request. */
  #refusedSinceMs: number | undefined;
  #lastAnswerMs = 0;
  #maxOperations = 0;

  constructor(options: PacerOptions) {
    this.#options = options;
  }

  /**
   * Calls `send` until the server does not throttle it. Unless requests are held back, the first call is synchronous.
   * @throws The error of `send` or `call.wait`, or the server's refusal if the pacer gives up.
   */
  async run<T>(send: () => Promise<T>, call: PacedCall): Promise<T> {
    this.#forgetIfIdle();
    this.#maxOperations = Math.max(this.#maxOperations, call.operations ?? 1);
    if (this.#waiting === 0 && this.#hasRoom) this.#inFlight++;
    else await this.#waitIn(this.#unsent, call);
    for (;;) {
      try {
        const result = await send();
        this.#onAdmitted();
        return result;
      } catch (error) {
        if (!this.#options.isThrottled(error)) {
          if (this.#options.isTimeout?.(error)) this.#window = Number.POSITIVE_INFINITY;
          this.#onAdmitted();
          throw error;
        }
        if (!this.#onRefused(error)) throw error;
      }
      await this.#waitIn(this.#refused, call);
    }
  }

  /**
   * Limits the size of a multi that need not be atomic. The operations of a large one would use up a shared rate limit for
   * seconds, during which the server refuses the requests of all other clients.
   */
  batchSize(maxOperations: number): number {
    return this.#refusal === undefined ? maxOperations : Math.min(maxOperations, THROTTLED_BATCH_SIZE);
  }

  get #hasRoom(): boolean {
    return this.#pause === undefined && this.#inFlight + 1 <= this.#window;
  }

  #forgetIfIdle(): void {
    if (this.#refusal === undefined || this.#inFlight + this.#waiting > 0) return;
    this.#refusedSinceMs = undefined;
    if (this.#options.clock.monotonicMs() - this.#lastAnswerMs < IDLE_MS) return;
    this.#refusal = undefined;
    this.#window = Number.POSITIVE_INFINITY;
    this.#maxOperations = 0;
  }

  /** Resolves when the call has a place in the window. */
  async #waitIn(queue: Fifo<Waiter>, call: PacedCall): Promise<void> {
    const waiter: Waiter = { state: "waiting", resolve: () => undefined, reject: () => undefined };
    const turn = new Promise<void>((resolve, reject) => Object.assign(waiter, { resolve, reject }));
    queue.push(waiter);
    this.#waiting++;
    try {
      await call.wait(turn, this.#refusal);
    } catch (error) {
      if (waiter.state === "admitted") this.#inFlight--;
      else this.#waiting--;
      waiter.state = "left";
      // A timer without a waiter would only keep the process alive.
      if (this.#waiting === 0) this.#pause?.cancel();
      if (this.#waiting === 0) this.#pause = undefined;
      this.#admitWaiters();
      throw error;
    }
  }

  #takeWaiter(): Waiter | undefined {
    for (;;) {
      const waiter = this.#refused.shift() ?? this.#unsent.shift();
      if (waiter?.state !== "left") return waiter;
    }
  }

  #admitWaiters(): void {
    while (this.#hasRoom) {
      const waiter = this.#takeWaiter();
      if (waiter === undefined) return;
      waiter.state = "admitted";
      this.#waiting--;
      this.#inFlight++;
      waiter.resolve();
    }
  }

  #onAdmitted(): void {
    this.#inFlight--;
    if (this.#refusal === undefined) return;
    this.#lastAnswerMs = this.#options.clock.monotonicMs();
    this.#refusedSinceMs = undefined;
    this.#nextPauseMs = FIRST_PAUSE_MS;
    // A window that is not full shows nothing about the server's limit.
    if (this.#waiting > 0) this.#window += 1 / this.#window;
    this.#admitWaiters();
  }

  /** Returns false if the pacer gives up. It has then failed all waiting calls. */
  #onRefused(refusal: unknown): boolean {
    const { clock, random, patienceMs, onThrottled } = this.#options;
    if (this.#refusal === undefined) onThrottled?.();
    this.#inFlight--;
    this.#refusal = refusal;
    this.#window = 1;
    this.#lastAnswerMs = clock.monotonicMs();
    this.#refusedSinceMs ??= this.#lastAnswerMs;
    if (this.#lastAnswerMs - this.#refusedSinceMs >= patienceMs + (this.#maxOperations - 1) * MAX_MS_PER_OPERATION) {
      for (let waiter = this.#takeWaiter(); waiter !== undefined; waiter = this.#takeWaiter()) waiter.reject(refusal);
      return false;
    }
    if (this.#pause !== undefined) return true;
    const halfMs = this.#nextPauseMs / 2;
    this.#nextPauseMs = Math.min(2 * this.#nextPauseMs, MAX_PAUSE_MS);
    this.#pause = clock.setTimer(halfMs + random.int(halfMs), () => {
      this.#pause = undefined;
      this.#admitWaiters();
    });
    return true;
  }
}
