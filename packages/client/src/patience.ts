/** How long somebody is willing to wait: until a signal fires or a deadline passes, by the client's clock. */
import { ErrorCode } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import { AbortError, RequestTimeoutError } from "./errors.ts";
import type { ZooKeeper } from "./zookeeper.ts";

/** When to give up, of whatever waits. */
export interface WaitOptions {
  /** Ends the waiting; nothing of it is left behind. */
  signal?: AbortSignal | undefined;
  /** Milliseconds from now; default: as long as it takes. */
  timeoutMs?: number | undefined;
}

/** For the errors: what is waited for. */
export interface Wanted {
  /** "acquire" */
  op: string;
  path: string;
}

/** A signal and a deadline as one. To be stopped by whoever made it; `patiently` does that by itself. */
export class Patience {
  readonly #clock: Clock;
  /** Rejects when patience ends; undefined when nothing can end it. */
  readonly #over: Promise<never> | undefined;
  #error: Error | undefined;
  #stop: () => void = () => undefined;

  constructor(zk: ZooKeeper, { signal, timeoutMs }: WaitOptions, { op, path }: Wanted) {
    this.#clock = zk.ports.clock;
    const hasDeadline = timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY;
    if (signal === undefined && !hasDeadline) return;
    this.#over = new Promise((_, reject) => {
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
      const onTime = (): void => {
        const detail = `still waiting after ${timeoutMs} ms`;
        end(new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op, path, detail }));
      };
      const timer = hasDeadline ? this.#clock.setTimer(Math.max(0, timeoutMs), onTime) : undefined;
      signal?.addEventListener("abort", onAbort, { once: true });
      this.#stop = () => {
        timer?.cancel();
        signal?.removeEventListener("abort", onAbort);
      };
    });
    this.#over.catch(() => undefined);
  }

  /** @throws AbortError, RequestTimeoutError when it is over */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /** What the promise gives, or the error of the end of patience: the promise then goes on by itself. */
  wait<T>(promise: Promise<T>): Promise<T> {
    return this.#over === undefined ? promise : Promise.race([this.#over, promise]);
  }

  /** Waits for so long, by the client's clock. */
  async sleep(ms: number): Promise<void> {
    if (ms <= 0) return;
    let timer: Timer | undefined;
    const slept = new Promise<void>((resolve) => {
      timer = this.#clock.setTimer(ms, resolve);
    });
    await this.wait(slept).finally(() => timer?.cancel());
  }

  /** To be called when the waiting is over, one way or another. */
  stop(): void {
    this.#stop();
  }
}

/** Runs `work`, which waits with the patience that it is given, and lets go of timer and signal when it is over. */
export async function patiently<T>(
  zk: ZooKeeper,
  options: WaitOptions,
  wanted: Wanted,
  work: (patience: Patience) => Promise<T>,
): Promise<T> {
  const patience = new Patience(zk, options, wanted);
  try {
    return await work(patience);
  } finally {
    patience.stop();
  }
}
