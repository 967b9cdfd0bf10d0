import type { Patience } from "@vivarium/client/internal";

interface Waiting<Ask, Result> {
  readonly ask: Ask;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

export interface TogetherOptions<Ask, Result> {
  /**
   * Writes a batch in order and returns the outcome of each request. If it throws, all requests fail with that error.
   */
  write(asks: readonly Ask[]): Promise<PromiseSettledResult<Result>[]>;
  /** Returns how many of the pending requests to write next, at least 1. It may wait. Default: all. */
  choose?(asks: () => readonly Ask[]): Promise<number>;
}

/**
 * Batches the writes of concurrent callers (group commit). Requests that arrive while a write is in flight go into the
 * next batch. Callers of one instance thus never conflict, and a thousand concurrent calls cost only a few requests.
 */
export class Together<Ask, Result> {
  readonly #options: TogetherOptions<Ask, Result>;
  #waiting: Waiting<Ask, Result>[] = [];
  #isWriting = false;

  constructor(options: TogetherOptions<Ask, Result>) {
    this.#options = options;
  }

  /**
   * Queues a request. If the deadline passes before its batch starts, nothing is written. After that, the write
   * continues.
   */
  async add(ask: Ask, deadline: Patience): Promise<Result> {
    deadline.check();
    let own: Waiting<Ask, Result> | undefined;
    const written = new Promise<Result>((resolve, reject) => {
      own = { ask, resolve, reject };
      this.#waiting.push(own);
    });
    void this.#writeAll();
    try {
      return await deadline.wait(written);
    } catch (error) {
      this.#waiting = this.#waiting.filter((each) => each !== own);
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
    const { write, choose } = this.#options;
    let chosen: Waiting<Ask, Result>[] | undefined;
    try {
      const count =
        choose === undefined ? this.#waiting.length : await choose(() => this.#waiting.map(({ ask }) => ask));
      chosen = this.#waiting.splice(0, count);
      if (chosen.length === 0) return;
      const outcomes = await write(chosen.map(({ ask }) => ask));
      for (const [at, { resolve, reject }] of chosen.entries()) {
        const outcome = outcomes[at];
        if (outcome?.status === "fulfilled") resolve(outcome.value);
        else reject(outcome?.reason);
      }
    } catch (error) {
      for (const { reject } of chosen ?? this.#waiting.splice(0)) reject(error);
    }
  }
}
