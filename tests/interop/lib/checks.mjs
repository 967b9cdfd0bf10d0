import { connect } from "node:net";
import { sleep } from "./net.mjs";

/**
 * Prints check results in the line format described in clients.mjs, and controls the proxy. It is used by the
 * JavaScript client programs, which run as child processes like those in other languages.
 */
export class Checks {
  #controlPort;
  #passed = 0;
  #total = 0;

  constructor(controlPort) {
    this.#controlPort = controlPort;
  }

  async check(name, action, { timeoutMs = 30_000 } = {}) {
    this.#total++;
    const timeout = sleep(timeoutMs).then(() => {
      throw new Error(`timed out after ${timeoutMs} ms`);
    });
    try {
      await Promise.race([action(), timeout]);
      this.#passed++;
      console.log(`ok ${name}`);
    } catch (error) {
      console.log(`FAIL ${name} ${String(error?.message ?? error).replaceAll("\n", " ")}`);
    }
    timeout.catch(() => {});
  }

  /** Prints the summary and exits. */
  summary() {
    console.log(`passed ${this.#passed} of ${this.#total}`);
    process.exit(this.#passed === this.#total ? 0 : 1);
  }

  /** Sends `cut`, `down` or `up` to the proxy. */
  proxy(command) {
    return new Promise((resolve, reject) => {
      const socket = connect(this.#controlPort, "127.0.0.1");
      socket.on("error", reject);
      socket.on("data", () => {
        socket.destroy();
        resolve(undefined);
      });
      socket.write(`${command}\n`);
    });
  }
}

/** A queue whose `next` waits for an item. */
export class AsyncQueue {
  #items = [];
  #waiters = [];

  put = (item) => {
    const waiter = this.#waiters.shift();
    if (waiter) waiter(item);
    else this.#items.push(item);
  };

  clear() {
    this.#items = [];
  }

  next(timeoutMs = 10_000) {
    if (this.#items.length > 0) return Promise.resolve(this.#items.shift());
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`nothing arrived in ${timeoutMs} ms`)), timeoutMs);
      this.#waiters.push((item) => {
        clearTimeout(timer);
        resolve(item);
      });
    });
  }
}
