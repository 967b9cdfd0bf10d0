import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

const TIMEOUT_MS = 30_000;

/**
 * Controls a child process that runs Curator, kazoo or go-zookeeper recipes. Commands go to its stdin, and responses
 * come from its stdout.
 */
export class Partner {
  #child;
  #ended;
  #lines = [];
  #waiting = [];
  #errors = "";

  /** @param {{file: string, args: string[]}} command */
  constructor({ file, args }) {
    this.#child = spawn(file, args, { stdio: ["pipe", "pipe", "pipe"] });
    // The program may exit before `stop` is called.
    this.#ended = new Promise((resolve) => this.#child.on("close", resolve));
    this.#child.stdin.on("error", () => {});
    this.#child.stderr.setEncoding("utf8").on("data", (text) => {
      this.#errors += text;
    });
    createInterface({ input: this.#child.stdout }).on("line", (line) => {
      const next = this.#waiting.shift();
      if (next === undefined) this.#lines.push(line);
      else next(line);
    });
  }

  async #expectLine(expected) {
    const line = await this.#next(`"${expected}"`);
    if (line !== expected) throw new Error(`expected "${expected}", got "${line}": ${this.#errors.slice(-600)}`);
  }

  async #next(expected) {
    let timer;
    const timeout = new Promise((_, reject) => {
      const timeoutError = () => new Error(`no ${expected} in ${TIMEOUT_MS} ms: ${this.#errors.slice(-600)}`);
      timer = setTimeout(() => reject(timeoutError()), TIMEOUT_MS);
    });
    const line =
      this.#lines.shift() ?? (await Promise.race([new Promise((resolve) => this.#waiting.push(resolve)), timeout]));
    clearTimeout(timer);
    return line;
  }

  /** Resolves when the partner has acquired the recipe. */
  take(recipe, path) {
    this.#child.stdin.write(`take ${recipe} ${path}\n`);
    return this.#expectLine("taken");
  }

  release() {
    this.#child.stdin.write("give\n");
    return this.#expectLine("given");
  }

  /**
   * Lists the members or services that the partner's recipe sees.
   * @returns {Promise<string[]>}
   */
  async see(recipe, path) {
    this.#child.stdin.write(`see ${recipe} ${path}\n`);
    return (await this.#next("list of names")).split(" ").slice(1);
  }

  /** Puts a value into a queue, or adds it to a counter. */
  put(recipe, path, value) {
    this.#child.stdin.write(`put ${recipe} ${path} ${value}\n`);
    return this.#expectLine("done");
  }

  /** Takes the next value out of a queue, or reads a counter. */
  get(recipe, path) {
    this.#child.stdin.write(`get ${recipe} ${path}\n`);
    return this.#next("value");
  }

  async stop() {
    this.#child.stdin.end();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), 5000);
    await this.#ended;
    clearTimeout(timer);
  }
}
