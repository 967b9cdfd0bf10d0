// Load generators that write and read throughout a scenario, using @vivarium/client, kazoo and Java (Curator and the
// plain client). Each has a writing session and a reading session. Iteration <i> does this:
//
//   1. Create <root>/n-<i> on every fifth iteration, set <root>/last to <i>, and print "ack <i>".
//   2. Read <root>/last, which must not decrease. Sync and read it again, which must return at least <i>.
//
// A generator reads "pause", "resume" and "end" from stdin. It prints "session <id>", "ack <i>", "paused <i>", "retry"
// (a call is repeated after a connection loss), "lost" (a connection was lost), "stale <reason>", "unsynced <port>
// <reason>" and "fail <reason>".

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "@vivarium/test-support/processes";
import { clients } from "../clients.mjs";
import { javaArgs } from "../lib/src/apache.ts";
import { cached, interopDir } from "../lib/src/paths.ts";
import { previousClientUrl } from "./previous-release.mjs";

const here = join(interopDir, "ensembles");
const programs = {
  vivarium: async (args) => [process.execPath, [join(here, "load-vivarium.mjs"), ...args]],
  "previous-vivarium": (args) => programs.vivarium([...args, previousClientUrl()]),
  kazoo: async (args) => [join(cached("kazoo"), "bin", "python"), [join(here, "load-kazoo.py"), ...args]],
  java: async (args) => [
    "java",
    await javaArgs("EnsembleLoad", args, { logLevel: "off", extraClasspath: [cached("java", "classes")] }),
  ],
};

/** The generators that run unless a scenario names others. */
export const DEFAULT_LOADS = ["vivarium", "kazoo", "java"];

/** Fetches and builds the dependencies of the load generators. */
export async function prepareLoad() {
  for (const { name, prepare } of clients) if (name === "java" || name === "kazoo") await prepare();
}

class LoadGenerator {
  #child;
  #unsynced;
  #pausedAt;
  acked = 0;
  lost = 0;
  retries = 0;
  hasEnded = false;
  /** Longest time between two acknowledgements, in milliseconds. */
  longestGapMs = 0;
  #lastAckMs;
  #gapMs = 0;
  /** @type {string[]} */
  failures = [];

  constructor(name, child, unsynced) {
    this.#unsynced = unsynced;
    this.name = name;
    this.root = `/load/${name}`;
    this.#child = child;
    let stderr = "";
    child.stderr.setEncoding("utf8").on("data", (text) => {
      stderr = (stderr + text).slice(-2000);
    });
    createInterface({ input: child.stdout }).on("line", (line) => this.#onLine(line));
    const killChild = () => child.kill("SIGKILL");
    process.once("exit", killChild);
    child.on("close", (code) => {
      process.off("exit", killChild);
      if (!this.hasEnded) this.failures.push(`exited with ${code}: ${stderr.trim().split("\n").slice(-3).join(" | ")}`);
      this.hasEnded = true;
    });
  }

  #onLine(line) {
    const [command, ...rest] = line.split(" ");
    if (command === "ack") this.#acknowledged(Number(rest[0]));
    else if (command === "paused") this.#pausedAt = Number(rest[0]);
    else if (command === "session") this.session = rest[0];
    else if (command === "lost") this.lost++;
    else if (command === "retry") this.retries++;
    else if (command === "ended") this.hasEnded = true;
    else if (command === "unsynced") void this.#onStaleRead(Number(rest[0]), rest.slice(1).join(" "));
    else if (command === "stale" || command === "fail") this.failures.push(rest.join(" "));
  }

  async #onStaleRead(port, description) {
    if (!(await this.#unsynced(port))) this.failures.push(`${description}, at port ${port}`);
  }

  #acknowledged(i) {
    const now = performance.now();
    const gapMs = now - (this.#lastAckMs ?? now);
    this.longestGapMs = Math.max(this.longestGapMs, gapMs);
    this.#gapMs = Math.max(this.#gapMs, gapMs);
    this.#lastAckMs = now;
    this.acked = i;
  }

  takeGap() {
    const gapMs = this.#gapMs;
    this.#gapMs = 0;
    return gapMs;
  }

  #send(command) {
    this.#child.stdin.write(`${command}\n`);
  }

  /** Resolves when the generator has no request in flight. */
  async pause() {
    this.#pausedAt = undefined;
    this.#send("pause");
    await until(`${this.name} to pause`, () => this.#pausedAt !== undefined || this.hasEnded, { timeoutMs: 40_000 });
  }

  resume() {
    this.#lastAckMs = undefined;
    this.#send("resume");
  }

  async end() {
    this.#send("end");
    await until(`${this.name} to exit`, () => this.hasEnded, { timeoutMs: 40_000 });
  }

  kill() {
    this.hasEnded = true;
    this.#child.kill("SIGKILL");
  }
}

export class Load {
  /** @type {LoadGenerator[]} */
  programs = [];

  /**
   * Starts the generators and resolves when all of them are writing.
   * @param {string} servers
   * @param {(port: number) => Promise<boolean>} mayBeUnsynced whether the server at a port may respond to a sync too
   *   early
   * @param {(string | [name: string, servers: string])[]} names the generators to start, optionally with their own
   *   connect string
   * @param {number} sessionTimeoutMs the timeout that the generators ask for. They also use it to detect a silent server.
   */
  static async start(servers, mayBeUnsynced, names = DEFAULT_LOADS, sessionTimeoutMs = 20_000) {
    const load = new Load();
    for (const [name, connectString = servers] of names.map((entry) => [entry].flat())) {
      const [file, args] = await programs[name]([connectString, `/load/${name}`, String(sessionTimeoutMs)]);
      load.programs.push(
        new LoadGenerator(name, spawn(file, args, { stdio: ["pipe", "pipe", "pipe"] }), mayBeUnsynced),
      );
    }
    try {
      await load.progress({ timeoutMs: 40_000 });
    } catch (error) {
      load.kill();
      throw error;
    }
    return load;
  }

  /** The failures that the generators have reported so far. */
  get failures() {
    return this.programs.flatMap(({ name, failures }) => failures.map((line) => `${name}: ${line}`));
  }

  get acked() {
    return this.programs.reduce((sum, { acked }) => sum + acked, 0);
  }

  /** Returns each generator's longest time without an acknowledged write since the last call. */
  takeGaps() {
    return this.programs.map((program) => `${program.name} ${program.takeGap().toFixed(0)} ms`).join(", ");
  }

  get longestGapMs() {
    return Math.max(0, ...this.programs.map(({ longestGapMs }) => longestGapMs));
  }

  /** Resolves when each generator has had `writes` more writes acknowledged. */
  async progress({ writes = 3, timeoutMs = 30_000 } = {}) {
    const targetAcks = this.programs.map(({ acked }) => acked + writes);
    const hasProgressed = () => this.programs.every(({ acked, hasEnded }, at) => hasEnded || acked >= targetAcks[at]);
    const counts = () => this.programs.map(({ name, acked }) => `${name} ${acked}`).join(", ");
    await until("writes of all clients", hasProgressed, { timeoutMs }).catch((error) => {
      throw new Error(`${error.message}: ${counts()}; ${this.failures.join("; ")}`);
    });
  }

  async pause() {
    await Promise.all(this.programs.map((program) => program.pause()));
  }

  resume() {
    for (const program of this.programs) program.resume();
  }

  async end() {
    await Promise.all(this.programs.map((program) => program.end()));
  }

  kill() {
    for (const program of this.programs) program.kill();
  }
}
