/**
 * The `vivarium server` command as a child process: started on a data directory, awaited until it accepts connections,
 * killed without warning or stopped cleanly. Linux tells how much memory it holds.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { Caller } from "./caller.ts";

/** The file behind `vivarium`. */
export const COMMAND = fileURLToPath(new URL("../../../packages/cli/bin/vivarium.js", import.meta.url));
const KEPT_OUTPUT = 100_000;
const START_DEADLINE_MS = 30_000;

export interface ServerOptions {
  /** Undefined: the zoo.cfg says it, and the port. */
  readonly dataDir?: string;
  readonly port: number;
  /** A zoo.cfg, for what the other options leave open. */
  readonly configFile?: string;
  /** Lines of zoo.cfg and zookeeper.* properties, as `--set` takes them. */
  readonly settings?: Readonly<Record<string, string | number>>;
  /** How many files and sockets it may have open (`ulimit -n`). Default: as many as this process. */
  readonly openFiles?: number;
  /** A module that is loaded into the process before the server. */
  readonly preload?: URL;
}

export class ServerProcess {
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #exit: Promise<string>;
  readonly #startedMs = performance.now();
  #output = "";
  #lines = 0;
  #ended = false;

  constructor({ dataDir, port, configFile, settings = {}, openFiles, preload }: ServerOptions) {
    this.port = port;
    const sets = Object.entries(settings).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
    const file = configFile === undefined ? [] : [configFile];
    const place = dataDir === undefined ? [] : ["--port", String(port), "--data-dir", dataDir];
    const imports = preload === undefined ? [] : ["--import", preload.href];
    const args = [...imports, COMMAND, "server", ...file, ...place, ...sets];
    const command = openFiles === undefined ? [] : ["sh", "-c", `ulimit -n ${openFiles}; exec "$0" "$@"`];
    const [program, ...rest] = [...command, process.execPath, ...args] as [string, ...string[]];
    this.#child = spawn(program, rest, { stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.#output = (this.#output + text).slice(-KEPT_OUTPUT);
        this.#lines += text.split("\n").length - 1;
      });
    }
    this.#exit = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("close", (code, signal) => resolve(signal ?? `exit code ${code}`));
    });
    void this.#exit.then(() => {
      this.#ended = true;
    });
  }

  /** Resolves with the milliseconds from the start of the process to the first session it gave. */
  async serving(): Promise<number> {
    while (performance.now() - this.#startedMs < START_DEADLINE_MS) {
      if (this.#ended) throw new Error(`the server ended (${await this.#exit}) before it served:\n${this.#output}`);
      try {
        const client = await Caller.connect({ port: this.port });
        const tookMs = performance.now() - this.#startedMs;
        client.destroy();
        return tookMs;
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
    }
    throw new Error(`the server did not serve within ${START_DEADLINE_MS} ms:\n${this.#output}`);
  }

  /** Resolves when it has printed these words. */
  async said(words: string): Promise<void> {
    const untilMs = performance.now() + START_DEADLINE_MS;
    while (!this.#output.includes(words)) {
      if (this.#ended || performance.now() > untilMs)
        throw new Error(`the server never said "${words}":\n${this.#output}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** The last of what it printed. */
  get output(): string {
    return this.#output;
  }

  /** Lines printed so far. */
  get outputLines(): number {
    return this.#lines;
  }

  /** Resident memory in bytes, or undefined where the system does not tell. */
  get residentBytes(): number | undefined {
    return this.#statusBytes("VmRSS");
  }

  /** The most that was ever resident, in bytes, or undefined where the system does not tell. */
  get peakResidentBytes(): number | undefined {
    return this.#statusBytes("VmHWM");
  }

  #statusBytes(field: string): number | undefined {
    try {
      const status = readFileSync(`/proc/${this.#child.pid}/status`, "utf8");
      const kilobytes = new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1];
      return kilobytes === undefined ? undefined : Number(kilobytes) * 1024;
    } catch {
      return undefined;
    }
  }

  /** Freezes the process, or lets it run again. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(signal);
  }

  /** SIGKILL. Resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exit;
  }

  /** SIGTERM. Resolves with how it ended. */
  async stop(): Promise<string> {
    this.#child.kill("SIGTERM");
    return this.#exit;
  }
}

/** A TCP port of 127.0.0.1 that was free a moment ago. */
export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.on("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const address = server.address();
      server.close(() => resolve(typeof address === "object" && address !== null ? address.port : 0));
    });
  });
}
