import { ErrorCode } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import { AbortError, RequestTimeoutError } from "./errors.ts";
import type { ZooKeeper } from "./zookeeper.ts";

/** Limits how long an operation waits. */
export interface WaitOptions {
  /** Cancels the wait when aborted. The operation cleans up after itself. */
  signal?: AbortSignal | undefined;
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  timeoutMs?: number | undefined;
}

/** Describes the awaited operation in error messages. */
export interface DeadlineContext {
  /** The operation name, such as "acquire". */
  op: string;
  path: string;
}

/** Combines an abort signal and a timeout on the client's clock. Call `stop` when done, or use `withDeadline`. */
export class Deadline {
  readonly #clock: Clock;
  /** Rejects on abort or timeout. Undefined if there is neither a signal nor a timeout. */
  readonly #expired: Promise<never> | undefined;
  #error: Error | undefined;
  #stop: () => void = () => undefined;

  constructor(zk: ZooKeeper, { signal, timeoutMs }: WaitOptions, { op, path }: DeadlineContext) {
    this.#clock = zk.environment.clock;
    const hasDeadline = timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY;
    if (signal === undefined && !hasDeadline) return;
    this.#expired = new Promise((_, reject) => {
      const end = (error: Error): void => {
        this.stop();
        this.#error = error;
        reject(error);
      };
      const onAbort = (): void => {
        const detail = "aborted by the caller's signal";
        end(new AbortError(ErrorCode.OPERATIONTIMEOUT, { op, path, detail, cause: signal?.reason }));
      };
      if (signal?.aborted === true) {
        onAbort();
        return;
      }
      const onTimeout = (): void => {
        const detail = `still waiting after ${timeoutMs} ms`;
        end(new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op, path, detail }));
      };
      const timer = hasDeadline ? this.#clock.setTimer(Math.max(0, timeoutMs), onTimeout) : undefined;
      signal?.addEventListener("abort", onAbort, { once: true });
      this.#stop = () => {
        timer?.cancel();
        signal?.removeEventListener("abort", onAbort);
      };
    });
    this.#expired.catch(() => undefined);
  }

  /** Throws an AbortError or RequestTimeoutError if the signal was aborted or the timeout has elapsed. */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /** Races `promise` against the deadline. The underlying operation is not cancelled. */
  wait<T>(promise: Promise<T>): Promise<T> {
    return this.#expired === undefined ? promise : Promise.race([this.#expired, promise]);
  }

  /** Sleeps on the client's clock. Rejects early on abort or timeout. */
  async sleep(ms: number): Promise<void> {
    if (ms <= 0) return;
    let timer: Timer | undefined;
    const slept = new Promise<void>((resolve) => {
      timer = this.#clock.setTimer(ms, resolve);
    });
    await this.wait(slept).finally(() => timer?.cancel());
  }

  /** Releases the timer and the abort listener. */
  stop(): void {
    this.#stop();
  }
}

/** Runs `work` with a deadline, and stops the deadline afterwards. */
export async function withDeadline<T>(
  zk: ZooKeeper,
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
