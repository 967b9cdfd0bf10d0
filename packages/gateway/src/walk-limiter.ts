import { Problem } from "./problem.ts";

interface Waiter {
  readonly client: string;
  start(): void;
}

/** The HTTP request on whose behalf a subtree is traversed. */
interface Request {
  readonly client: string;
  onFinished(callback: () => void): void;
}

/**
 * Limits how many operations traverse a subtree at a time, because each holds memory in proportion to the subtree. One
 * client gets at most half of the slots. Waiting clients are served round-robin. The queue needs no limit of its own,
 * because the connection limit bounds it.
 */
export class WalkLimiter {
  readonly #limit: number;
  readonly #running: string[] = [];
  readonly #waiting = new Set<Waiter>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Waits for a free slot and runs `walk` in it.
   * @throws Problem 503 if the request ends while it waits, or the error of `walk`
   */
  async run<T>(request: Request, walk: () => Promise<T>): Promise<T> {
    const { client } = request;
    await new Promise<void>((start, reject) => {
      const waiter = { client, start };
      this.#waiting.add(waiter);
      request.onFinished(() => {
        if (this.#waiting.delete(waiter)) reject(new Problem(503, "The request ended before it could start."));
      });
      this.#startWaiters();
    });
    try {
      return await walk();
    } finally {
      this.#running.splice(this.#running.indexOf(client), 1);
      for (const waiter of [...this.#waiting]) {
        if (waiter.client === client && this.#waiting.delete(waiter)) this.#waiting.add(waiter);
      }
      this.#startWaiters();
    }
  }

  #startWaiters(): void {
    for (const waiter of this.#waiting) {
      if (this.#running.length >= this.#limit) return;
      if (2 * this.#running.filter((client) => client === waiter.client).length >= this.#limit) continue;
      this.#waiting.delete(waiter);
      this.#running.push(waiter.client);
      waiter.start();
    }
  }
}
