import type { Patience } from "@vivarium/client/internal";

interface UnderWay<T> {
  readonly result: Promise<T>;
  readonly stop: AbortController;
  wanted: number;
}

/**
 * Runs one operation on behalf of all concurrent callers. A caller that times out or aborts does not affect the others.
 * The operation is aborted when no callers remain.
 */
export class Shared<T> {
  readonly #work: (signal: AbortSignal) => Promise<T>;
  #underWay: UnderWay<T> | undefined;

  constructor(work: (signal: AbortSignal) => Promise<T>) {
    this.#work = work;
  }

  async get(deadline: Patience): Promise<T> {
    deadline.check();
    this.#underWay ??= this.#begin();
    const mine = this.#underWay;
    mine.wanted++;
    try {
      return await deadline.wait(mine.result);
    } finally {
      mine.wanted--;
      // Later callers need a fresh result.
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
