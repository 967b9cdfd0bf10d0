/**
 * Writes of many callers as one: what is asked for while a write is under way goes into the next one together. So those who
 * share the object are no rivals to each other, and a thousand calls at once cost a few requests.
 */
import type { Patience } from "@vivarium/client/internal";

interface Waiting<Ask, Result> {
  readonly ask: Ask;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

export interface TogetherOptions<Ask, Result> {
  /** Makes them all, in order, and gives each one's outcome; if it throws, that is the outcome of all. */
  write(asks: readonly Ask[]): Promise<PromiseSettledResult<Result>[]>;
  /** How many of the first to write now, from 1; may wait. Default: all. */
  choose?(asks: () => readonly Ask[]): Promise<number>;
}

export class Together<Ask, Result> {
  readonly #options: TogetherOptions<Ask, Result>;
  #waiting: Waiting<Ask, Result>[] = [];
  #isWriting = false;

  constructor(options: TogetherOptions<Ask, Result>) {
    this.#options = options;
  }

  /** Whoever loses patience before the writing begins has written nothing; after that it goes on by itself. */
  async add(ask: Ask, patience: Patience): Promise<Result> {
    patience.check();
    let own: Waiting<Ask, Result> | undefined;
    const written = new Promise<Result>((resolve, reject) => {
      own = { ask, resolve, reject };
      this.#waiting.push(own);
    });
    void this.#writeAll();
    try {
      return await patience.wait(written);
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
