import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { checkServerOutput } from "../confined-exceptions.ts";
import { TEST_IO_THREADS } from "../io-threads.ts";
import { CheckingClient } from "./checking-client.ts";

/** The entry point of the `vivarium` command. */
export const COMMAND = fileURLToPath(new URL("../../../../packages/cli/bin/vivarium.js", import.meta.url));
const KEPT_OUTPUT = 100_000;
const START_DEADLINE_MS = 30_000;

/** zoo.cfg settings and zookeeper.* properties, by name. */
export type Settings = Readonly<Record<string, string | number>>;

export interface ServerOptions {
  /** The data directory. If omitted, it and the port come from `configFile`. */
  readonly dataDir?: string;
  readonly port: number;
  /** A zoo.cfg. The other options override it. */
  readonly configFile?: string;
  /** Passed with `--set`. */
  readonly settings?: Settings;
  /** The file descriptor limit (`ulimit -n`). Default: inherited from this process. */
  readonly openFiles?: number | undefined;
  /** A module that is loaded into the process before the server. */
  readonly preload?: URL;
  /** The entry point of another build of the command. Default: {@link COMMAND}. */
  readonly entryPoint?: string;
  /** The program and arguments that run the entry point, such as those of Bun. Default: this Node.js. */
  readonly launcher?: readonly string[];
  /** Receives every line that the server prints. */
  readonly onLine?: (line: string) => void;
}

/** Runs `vivarium server` as a child process. Memory statistics are available only on Linux. */
export class ServerProcess {
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #exit: Promise<string>;
  readonly #startedMs = performance.now();
  #output = "";
  #lines = 0;
  #ended = false;
  /** True until the log has shown that TEST_IO_THREADS took effect. */
  #awaitsIoThreads: boolean;

  constructor(options: ServerOptions) {
    const { dataDir, port, configFile, settings = {}, openFiles, preload, entryPoint, onLine } = options;
    const { launcher = [process.execPath] } = options;
    this.port = port;
    const allSettings = { ...(TEST_IO_THREADS > 0 && { ioThreads: TEST_IO_THREADS }), ...settings };
    this.#awaitsIoThreads = TEST_IO_THREADS > 0 && Number(allSettings["ioThreads"]) > 0;
    const settingArgs = Object.entries(allSettings).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
    const file = configFile === undefined ? [] : [configFile];
    const locationArgs = dataDir === undefined ? [] : ["--port", String(port), "--data-dir", dataDir];
    const imports = preload === undefined ? [] : ["--import", preload.href];
    const args = [...imports, entryPoint ?? COMMAND, "server", ...file, ...locationArgs, ...settingArgs];
    const command = openFiles === undefined ? [] : ["sh", "-c", `ulimit -n ${openFiles}; exec "$0" "$@"`];
    const [program, ...rest] = [...command, ...launcher, ...args] as [string, ...string[]];
    this.#child = spawn(program, rest, { stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.#output = (this.#output + text).slice(-KEPT_OUTPUT);
        checkServerOutput(text);
        this.#lines += text.split("\n").length - 1;
      });
      if (stream !== null && onLine !== undefined) createInterface(stream).on("line", onLine);
    }
    this.#exit = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("close", (code, signal) => resolve(signal ?? `exit code ${code}`));
    });
    void this.#exit.then(() => {
      this.#ended = true;
    });
  }

  /** Waits until the server accepts a session. Returns the milliseconds since the process started. */
  async waitUntilServing(): Promise<number> {
    if (this.#awaitsIoThreads) await this.waitForOutput("started I/O threads");
    this.#awaitsIoThreads = false;
    while (performance.now() - this.#startedMs < START_DEADLINE_MS) {
      if (this.#ended) throw new Error(`the server exited (${await this.#exit}) before it was ready:\n${this.#output}`);
      try {
        const client = await CheckingClient.connect({ port: this.port });
        const tookMs = performance.now() - this.#startedMs;
        client.destroy();
        return tookMs;
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
    }
    throw new Error(`the server was not ready within ${START_DEADLINE_MS} ms:\n${this.#output}`);
  }

  /** Waits until the output contains this text. */
  async waitForOutput(text: string): Promise<void> {
    const untilMs = performance.now() + START_DEADLINE_MS;
    while (!this.#output.includes(text)) {
      if (this.#ended || performance.now() > untilMs)
        throw new Error(`the server did not print "${text}":\n${this.#output}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  /** Waits until the server logs that it serves clients, and returns its role. This opens no session. */
  async waitForRole(): Promise<string> {
    for (;;) {
      const role = / serving clients {2}role=(\w+)\s/.exec(this.#output)?.[1];
      if (role !== undefined) return role;
      if (this.#ended) throw new Error(`the server exited before it was serving:\n${this.#output}`);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** The most recent output. */
  get output(): string {
    return this.#output;
  }

  /** Lines printed so far. */
  get outputLines(): number {
    return this.#lines;
  }

  /** Resident memory in bytes, or undefined if it is unavailable. */
  get residentBytes(): number | undefined {
    return this.#statusBytes("VmRSS");
  }

  /** Peak resident memory in bytes, or undefined if it is unavailable. */
  get peakResidentBytes(): number | undefined {
    return this.#statusBytes("VmHWM");
  }

  /** How long the main thread has run, and has waited for a core. Undefined if that is unavailable. */
  get mainThreadTimes(): { readonly cpuMs: number; readonly runnableMs: number } | undefined {
    try {
      const [cpuNs, runnableNs] = readFileSync(`/proc/${this.#child.pid}/schedstat`, "utf8").split(" ");
      return { cpuMs: Number(cpuNs) / 1e6, runnableMs: Number(runnableNs) / 1e6 };
    } catch {
      return undefined;
    }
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

  /** Sends a signal that does not end the process. */
  signal(signal: "SIGSTOP" | "SIGCONT" | "SIGUSR2"): void {
    this.#child.kill(signal);
  }

  /** Sends SIGKILL and waits for the process to exit. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exit;
  }

  /**
   * Asks the server to shut down, and returns the exit status, such as "exit code 0" or a signal name.
   *
   * @param request makes the request. Default: sends SIGTERM
   */
  async stop(request = (child: ChildProcess): unknown => child.kill("SIGTERM")): Promise<string> {
    await request(this.#child);
    return this.#exit;
  }
}

/** Runs `vivarium` in a child process, and returns its exit code and output. */
export async function vivarium(...args: readonly string[]): Promise<{ code: number | null; out: string; err: string }> {
  const child = spawn(process.execPath, [COMMAND, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  let out = "";
  let err = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (out += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (err += text));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, out, err };
}
