import type { Deadline } from "@vivarium/client/internal";

interface PendingWrite<Input, Result> {
  readonly input: Input;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

export interface WriteBatcherOptions<Input, Result> {
  /**
   * Writes a batch in order and returns the outcome of each request. If it throws, all requests fail with that error.
   */
  write(inputs: readonly Input[]): Promise<PromiseSettledResult<Result>[]>;
  /** Returns how many of the pending requests to write next, at least 1. It may wait. Default: all. */
  batchSize?(inputs: () => readonly Input[]): Promise<number>;
}

/**
 * Batches the writes of concurrent callers (group commit). Requests that arrive while a write is in flight go into the
 * next batch. Callers of one instance thus never conflict, and a thousand concurrent calls cost only a few requests.
 */
export class WriteBatcher<Input, Result> {
  readonly #options: WriteBatcherOptions<Input, Result>;
  #waiting: PendingWrite<Input, Result>[] = [];
  #isWriting = false;

  constructor(options: WriteBatcherOptions<Input, Result>) {
    this.#options = options;
  }

  /**
   * Queues a request. If the deadline passes before its batch starts, nothing is written. After that, the write
   * continues.
   */
  async add(input: Input, deadline: Deadline): Promise<Result> {
    deadline.check();
    let pendingWrite: PendingWrite<Input, Result> | undefined;
    const written = new Promise<Result>((resolve, reject) => {
      pendingWrite = { input, resolve, reject };
      this.#waiting.push(pendingWrite);
    });
    void this.#writeAll();
    try {
      return await deadline.wait(written);
    } catch (error) {
      this.#waiting = this.#waiting.filter((queuedWrite) => queuedWrite !== pendingWrite);
      throw error;
    }
  }

  async #writeAll(): Promise<void> {
    if (this.#isWriting) return;
    this.#isWriting = true;
    while (this.#waiting.length > 0) await this.#writeNext();
    this.#isWriting = false;
  }

  async #writeNext(): Promise<void> {
    const { write, batchSize } = this.#options;
    let batch: PendingWrite<Input, Result>[] | undefined;
    try {
      const count =
        batchSize === undefined ? this.#waiting.length : await batchSize(() => this.#waiting.map(({ input }) => input));
      batch = this.#waiting.splice(0, count);
      if (batch.length === 0) return;
      const outcomes = await write(batch.map(({ input }) => input));
      for (const [at, { resolve, reject }] of batch.entries()) {
        const outcome = outcomes[at];
        if (outcome?.status === "fulfilled") resolve(outcome.value);
        else reject(outcome?.reason);
      }
    } catch (error) {
      for (const { reject } of batch ?? this.#waiting.splice(0)) reject(error);
    }
  }
}
