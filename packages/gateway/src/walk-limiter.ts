import { Problem } from "./problem.ts";

interface Waiter {
  readonly client: string;
  start(): void;
}

/** The request that a walk belongs to. */
interface Request {
  readonly client: string;
  whenOver(callback: () => void): void;
}

/**
 * Limits how many operations walk a subtree at a time, because each holds memory in proportion to the subtree. One client
 * gets at most half of the slots. Waiting clients take turns, and their requests are bounded by the number of connections.
 */
export class WalkLimiter {
  readonly #limit: number;
  readonly #running: string[] = [];
  readonly #waiting = new Set<Waiter>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** @throws Problem 503 if the request ends while it waits; otherwise what `walk` throws */
  async run<T>(request: Request, walk: () => Promise<T>): Promise<T> {
    const { client } = request;
    await new Promise<void>((start, reject) => {
      const waiter = { client, start };
      this.#waiting.add(waiter);
      request.whenOver(() => {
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
