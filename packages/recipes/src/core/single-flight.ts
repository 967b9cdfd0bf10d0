import type { Deadline } from "@vivarium/client/internal";

interface Flight<T> {
  readonly result: Promise<T>;
  readonly stop: AbortController;
  waiters: number;
}

/**
 * Runs one operation on behalf of all concurrent callers. A caller that times out or aborts does not affect the others.
 * The operation is aborted when no callers remain.
 */
export class SingleFlight<T> {
  readonly #work: (signal: AbortSignal) => Promise<T>;
  #inFlight: Flight<T> | undefined;

  constructor(work: (signal: AbortSignal) => Promise<T>) {
    this.#work = work;
  }

  async get(deadline: Deadline): Promise<T> {
    deadline.check();
    this.#inFlight ??= this.#begin();
    const flight = this.#inFlight;
    flight.waiters++;
    try {
      return await deadline.wait(flight.result);
    } finally {
      flight.waiters--;
      // Later callers need a fresh result.
      if (this.#inFlight === flight && flight.waiters === 0) this.#inFlight = undefined;
      if (flight.waiters === 0) flight.stop.abort();
    }
  }

  #begin(): Flight<T> {
    const stop = new AbortController();
    const result = this.#work(stop.signal).finally(() => {
      if (this.#inFlight?.result === result) this.#inFlight = undefined;
    });
    return { result, stop, waiters: 0 };
  }
}
