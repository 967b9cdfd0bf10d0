import { ErrorCode } from "@vivarium/core/protocol";
import type { Timer } from "@vivarium/core/runtime";
import { listenForAbort } from "./abort-listeners.ts";
import type { CallOptions } from "./call-options.ts";
import { abortError, markMayHaveHappened, RequestError, RequestTimeoutError } from "./errors.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";
import { isClientTerminated, type RetryClient, type RetryOptions, retry, SEND_ONCE } from "./retry.ts";
import type { SessionEvent } from "./session-event.ts";

/** The parts of a client that a deadline uses. */
export interface DeadlineClient extends RetryClient {
  onSessionEvent(listener: (event: SessionEvent) => void): () => void;
}

/** Limits how long an operation waits. */
export interface WaitOptions {
  /** Rejects the operation with an `AbortError` when aborted. Any clean-up continues in the background. */
  signal?: AbortSignal | undefined;
  /**
   * Rejects the operation with a `RequestTimeoutError` after this many milliseconds (0 or more). Any clean-up continues
   * in the background. Default: no limit.
   */
  timeoutMs?: number | undefined;
}

export const WAIT_OPTIONS: OptionNames<WaitOptions> = { signal: true, timeoutMs: true };

/** Describes the awaited operation in error messages. */
export interface DeadlineContext {
  /** The method name, such as "acquire". */
  op: string;
  path?: string;
  /** All options that the method accepts. Default: `WAIT_OPTIONS`. */
  optionNames?: Readonly<Record<string, true>>;
}

/**
 * Validates the options of a method that waits.
 * @throws TypeError for an unknown option, or an invalid `signal` or `timeoutMs`
 */
export function checkWaitOptions(options: WaitOptions, { op, optionNames = WAIT_OPTIONS }: DeadlineContext): void {
  checkOptions(op, options, optionNames);
  const { signal, timeoutMs } = options;
  if (timeoutMs !== undefined && !(typeof timeoutMs === "number" && timeoutMs >= 0)) {
    const actual = typeof timeoutMs === "string" ? `the string "${timeoutMs}"` : String(timeoutMs);
    throw new TypeError(`${op}: timeoutMs is ${actual}; expected 0 or more milliseconds, as in { timeoutMs: 5000 }`);
  }
  if (signal !== undefined && typeof signal?.addEventListener !== "function") {
    throw new TypeError(`${op}: signal must be an AbortSignal, as in { signal: controller.signal }`);
  }
}

/** Combines an abort signal and a timeout on the client's clock. Call `stop` when done, or use `withDeadline`. */
export class Deadline {
  readonly #zk: DeadlineClient;
  /** Rejects each pending `wait`. Undefined if there is neither a signal nor a timeout. */
  readonly #waiters: Set<(error: Error) => void> | undefined;
  #timeoutCauses: Set<RequestError> | undefined;
  #controller: AbortController | undefined;
  #error: Error | undefined;
  #stop: () => void = () => undefined;

  /** @throws TypeError if the options are invalid */
  constructor(zk: DeadlineClient, options: WaitOptions, context: DeadlineContext) {
    checkWaitOptions(options, context);
    const { signal, timeoutMs } = options;
    const { op, path } = context;
    this.#zk = zk;
    const hasTimeout = timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY;
    if (signal === undefined && !hasTimeout) return;
    this.#waiters = new Set();
    const onAbort = (): void => this.#expire(abortError({ op, path }, signal?.reason));
    if (signal?.aborted === true) {
      onAbort();
      return;
    }
    const onTimeout = (): void => {
      const detail = `still waiting after ${timeoutMs} ms`;
      const cause = [...(this.#timeoutCauses ?? [])].at(-1);
      this.#expire(new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op, path, detail, cause }));
    };
    const timer = hasTimeout ? zk.environment.clock.setTimer(timeoutMs, onTimeout) : undefined;
    listenForAbort(signal, onAbort);
    this.#stop = () => {
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
  }

  #expire(error: Error): void {
    this.stop();
    this.#error = error;
    for (const reject of this.#waiters ?? []) reject(error);
    this.#waiters?.clear();
    this.#controller?.abort(error);
  }

  /** Aborted, with the deadline's error, on abort or timeout. Undefined if the deadline can never expire. */
  get signal(): AbortSignal | undefined {
    if (this.#waiters === undefined) return undefined;
    this.#controller ??= new AbortController();
    if (this.#error !== undefined) this.#controller.abort(this.#error);
    return this.#controller.signal;
  }

  /**
   * Records why a retry loop is still running. The latest such error becomes the `cause` of a timeout. The loop cannot
   * add it afterwards, because a caller of `wait` receives the timeout while the loop's request is still in flight.
   */
  addTimeoutCause(cause: RequestError): void {
    this.#timeoutCauses ??= new Set();
    this.#timeoutCauses.add(cause);
  }

  /** Undoes `addTimeoutCause`. */
  removeTimeoutCause(cause: RequestError): void {
    this.#timeoutCauses?.delete(cause);
  }

  /** Throws an AbortError or RequestTimeoutError if the signal was aborted or the timeout has elapsed. */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /**
   * Waits for `promise` until the deadline. The underlying operation is not cancelled. Unlike `Promise.race` against a
   * long-lived promise, this retains nothing once `promise` has settled.
   */
  wait<T>(promise: Promise<T>): Promise<T> {
    const waiters = this.#waiters;
    if (waiters === undefined) return promise;
    return new Promise((resolve, reject) => {
      if (this.#error === undefined) waiters.add(reject);
      else reject(this.#error);
      void promise.then(resolve, reject).then(() => waiters.delete(reject));
    });
  }

  /**
   * Runs idempotent requests in the retry loop, until the deadline. `call` must pass `limits` to each request, so that a
   * request that is still queued at the deadline is never sent. If the outcome of a write remains unknown, the error has
   * `mayHaveHappened`.
   */
  retry<T>(call: (limits: CallOptions) => Promise<T>, options: Omit<RetryOptions, "deadline"> = {}): Promise<T> {
    const { signal } = this;
    const limits = signal === undefined ? SEND_ONCE : { signal, ...SEND_ONCE };
    return retry(this.#zk, () => this.#attempt(call, limits), { ...options, deadline: this });
  }

  async #attempt<T>(call: (limits: CallOptions) => Promise<T>, limits: CallOptions): Promise<T> {
    this.check();
    const attempt = call(limits);
    try {
      return await this.wait(attempt);
    } catch (error) {
      if (error !== this.#error) throw error;
      // The deadline has just cancelled the pending request. Its error arrives later, and says whether it was sent.
      attempt.catch((reason) => {
        if (reason instanceof RequestError && reason.mayHaveHappened) markMayHaveHappened(error as RequestError);
      });
      await new Promise<void>((resolve) => this.#zk.environment.clock.defer(resolve));
      throw error;
    }
  }

  /**
   * Waits until the client is connected or has terminated, without sending a request. Call it before work that cannot
   * be cancelled, so that calls that time out during an outage do not accumulate.
   */
  async untilConnected(): Promise<void> {
    const zk = this.#zk;
    const canSend = (): boolean => zk.state === "connected" || zk.state === "readOnly" || isClientTerminated(zk);
    this.check();
    if (canSend()) return;
    const [event, unsubscribe] = sessionEventWhere(zk, canSend);
    await this.wait(event).finally(unsubscribe);
  }

  /** Sleeps on the client's clock. Rejects early on abort or timeout. */
  async sleep(ms: number): Promise<void> {
    this.check();
    if (ms <= 0) return;
    let timer: Timer | undefined;
    const slept = new Promise<void>((resolve) => {
      timer = this.#zk.environment.clock.setTimer(ms, resolve);
    });
    await this.wait(slept).finally(() => timer?.cancel());
  }

  /** Releases the timer and the abort listener. */
  stop(): void {
    this.#stop();
  }
}

/** Returns a promise for the first session event after which `condition` holds, and a function that stops listening. */
export function sessionEventWhere(zk: DeadlineClient, condition: () => boolean): [Promise<void>, () => void] {
  let unsubscribe = (): void => undefined;
  const event = new Promise<void>((resolve) => {
    unsubscribe = zk.onSessionEvent(() => {
      if (condition()) resolve();
    });
  });
  return [event, unsubscribe];
}

/**
 * Runs `work` with a deadline, and stops the deadline afterwards. `work` must pass everything it awaits through the
 * deadline.
 * @throws TypeError if the options are invalid
 */
export async function withDeadline<T>(
  zk: DeadlineClient,
  options: WaitOptions,
  context: DeadlineContext,
  work: (deadline: Deadline) => Promise<T>,
): Promise<T> {
  const deadline = new Deadline(zk, options, context);
  try {
    return await work(deadline);
  } finally {
    deadline.stop();
  }
}
