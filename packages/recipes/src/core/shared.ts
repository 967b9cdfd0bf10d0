/**
 * Work that is done once for all who want its result at the same time. Whoever loses patience leaves the others alone; when
 * nobody is left the work is told to stop.
 */
import type { Patience } from "@vivarium/client/internal";

interface UnderWay<T> {
  readonly result: Promise<T>;
  readonly stop: AbortController;
  wanted: number;
}

export class Shared<T> {
  readonly #work: (signal: AbortSignal) => Promise<T>;
  #underWay: UnderWay<T> | undefined;

  constructor(work: (signal: AbortSignal) => Promise<T>) {
    this.#work = work;
  }

  async get(patience: Patience): Promise<T> {
    patience.check();
    this.#underWay ??= this.#begin();
    const mine = this.#underWay;
    mine.wanted++;
    try {
      return await patience.wait(mine.result);
    } finally {
      mine.wanted--;
      // Whoever comes from now on wants something newer.
      if (this.#underWay === mine && mine.wanted === 0) this.#underWay = undefined;
      if (mine.wanted === 0) mine.stop.abort();
    }
  }

  #begin(): UnderWay<T> {
    const stop = new AbortController();
    const result = this.#work(stop.signal).finally(() => {
      if (this.#underWay?.result === result) this.#underWay = undefined;
    });
    return { result, stop, wanted: 0 };
  }
}
