import { connect } from "node:net";
import { sleep } from "./net.ts";

/**
 * Prints check results in the line format described in clients.mjs, and controls the proxy. It is used by the
 * JavaScript client programs, which run as child processes like those in other languages.
 */
export class Checks {
  readonly #controlPort: number;
  #passed = 0;
  #total = 0;

  constructor(controlPort: number) {
    this.#controlPort = controlPort;
  }

  async check(name: string, action: () => unknown, { timeoutMs = 30_000 } = {}): Promise<void> {
    this.#total++;
    const timeout = sleep(timeoutMs).then(() => {
      throw new Error(`timed out after ${timeoutMs} ms`);
    });
    try {
      await Promise.race([action(), timeout]);
      this.#passed++;
      console.log(`ok ${name}`);
    } catch (error) {
      console.log(`FAIL ${name} ${String((error as Error | undefined)?.message ?? error).replaceAll("\n", " ")}`);
    }
    timeout.catch(() => {});
  }

  /** Prints the summary and exits. */
  summary(): never {
    console.log(`passed ${this.#passed} of ${this.#total}`);
    process.exit(this.#passed === this.#total ? 0 : 1);
  }

  /** Sends `cut`, `down` or `up` to the proxy. */
  proxy(command: "cut" | "down" | "up"): Promise<void> {
    return new Promise((resolve, reject) => {
      const socket = connect(this.#controlPort, "127.0.0.1");
      socket.on("error", reject);
      socket.on("data", () => {
        socket.destroy();
        resolve();
      });
      socket.write(`${command}\n`);
    });
  }
}

/** A queue whose `next` waits for an item. */
export class AsyncQueue<T> {
  #items: T[] = [];
  readonly #waiters: ((item: T) => void)[] = [];

  readonly put = (item: T): void => {
    const waiter = this.#waiters.shift();
    if (waiter) waiter(item);
    else this.#items.push(item);
  };

  clear(): void {
    this.#items = [];
  }

  next(timeoutMs = 10_000): Promise<T> {
    if (this.#items.length > 0) return Promise.resolve(this.#items.shift() as T);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`nothing arrived in ${timeoutMs} ms`)), timeoutMs);
      this.#waiters.push((item) => {
        clearTimeout(timer);
        resolve(item);
      });
    });
  }
}
