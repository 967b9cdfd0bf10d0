// Where one system runs once: a directory, its processes by name, the ZooKeeper under it, and the checks that it passes.

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePort, sleep } from "../lib/net.mjs";
import { ServerProcess } from "../lib/server-process.mjs";

/** Of the systems' sessions. With less, Solr's client gives up for good during the long outage, on Apache's server too. */
export const SESSION_MS = 10_000;
/** Several JVMs start at once, perhaps on two busy cores. */
export const PATIENCE_MS = 300_000;
const RETRY_MS = 1500;
/** Exit codes of what was killed or told to stop. */
const ORDERED = [null, 0, 143];

export const freePorts = (count) => Promise.all(Array.from({ length: count }, freePort));

export class Site {
  /** Told the title of each check that has passed. */
  onPassed = () => {};
  /** All that were started, in their order. */
  #processes = [];
  #endings = [];
  #failure;

  /** @param {{dir: string, keepers: import("./keepers.mjs").Keepers, isSecure: boolean}} options */
  constructor({ dir, keepers, isSecure }) {
    Object.assign(this, { dir, keepers, isSecure });
  }

  /** Writes a text, or an object as lines of `name=value`. @returns the file's path */
  file(name, content) {
    const path = join(this.dir, name);
    const lines = () => Object.entries(content).map(([key, value]) => `${key}=${value}\n`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === "string" ? content : lines().join(""));
    return path;
  }

  /** Something that must succeed at the first try. */
  async check(title, action) {
    try {
      await action();
    } catch (cause) {
      throw new Error(`${title}: ${cause.message}`, { cause });
    }
    this.onPassed(title);
  }

  /** Tries until nothing is thrown, and notes why not in tries.log; but does not wait for a process that has failed. */
  async persist(what, action) {
    for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(RETRY_MS)) {
      try {
        return await action();
      } catch (cause) {
        appendFileSync(join(this.dir, "tries.log"), `${new Date().toISOString()} ${cause.message}\n`);
        const why = this.#failure ?? (Date.now() > deadline ? `waited ${PATIENCE_MS} ms for ${what}` : undefined);
        if (why !== undefined) throw new Error(`${why} (${cause.message})`, { cause });
      }
    }
  }

  /** Something that must come true. */
  soon(title, action) {
    return this.check(title, () => this.persist("it", action));
  }

  start(name, [command, ...args]) {
    const started = new ServerProcess({ name, command, args });
    this.#processes.push(started);
    started.exited.then(({ code }) => {
      if (!ORDERED.includes(code)) this.#failure ??= `${name} has ended with code ${code}`;
    });
  }

  #latest(name) {
    return this.#processes.findLast((process) => process.name === name);
  }

  isRunning(name) {
    return this.#latest(name)?.hasExited === false;
  }

  kill(name) {
    return this.#latest(name).kill();
  }

  /** They must still run, and SIGTERM must be enough. */
  async stop(...names) {
    for (const name of names) {
      assert.ok(this.isRunning(name), `${name} has ended by itself`);
      const { signal } = await this.#latest(name).stop({ graceMs: PATIENCE_MS });
      assert.notEqual(signal, "SIGKILL", `${name} did not stop`);
    }
  }

  /** For processes that `start` knows nothing of; also called when this program is interrupted. */
  atEnd(ending) {
    this.#endings.push(ending);
    process.once("exit", ending);
  }

  /** Kills everything, and leaves what each has printed in the directory. */
  async end() {
    const killed = Promise.all([...this.#processes, this.keepers].map((each) => each.kill()));
    for (const ending of this.#endings) {
      process.off("exit", ending);
      ending();
    }
    await killed;
    const outputs = this.#processes.map(({ name, output }, index) => [`${name}-${index}`, output]);
    for (const [name, output] of [...outputs, ...this.keepers.outputs]) this.file(`${name}.log`, output);
  }
}
