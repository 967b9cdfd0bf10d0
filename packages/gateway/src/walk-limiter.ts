import { RoundRobinQueue } from "@vivarium/core/base";
import { Problem } from "./problem.ts";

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
  readonly #waiting = new RoundRobinQueue<() => void>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Waits for a free slot and runs `walk` in it.
   * @throws Problem 503 if the request ends while it waits, or the error of `walk`
   */
  async run<T>(request: Request, walk: () => Promise<T>): Promise<T> {
    const { client } = request;
    await new Promise<void>((resolve, reject) => {
      const start = () => {
        this.#running.push(client);
        resolve();
      };
      this.#waiting.add(client, start);
      request.onFinished(() => {
        if (this.#waiting.delete(client, start)) reject(new Problem(503, "The request ended before it could start."));
      });
      this.#startWaiters();
    });
    try {
      return await walk();
    } finally {
      this.#running.splice(this.#running.indexOf(client), 1);
      this.#waiting.moveToBack(client);
      this.#startWaiters();
    }
  }

  #startWaiters(): void {
    const isBelowHalf = (client: string) => 2 * this.#running.filter((other) => other === client).length < this.#limit;
    while (this.#running.length < this.#limit) {
      const start = this.#waiting.shift(isBelowHalf);
      if (start === undefined) return;
      start();
    }
  }
}
