// The servers of `vivarium ensemble` as processes: started, watched, started again when they end, and ended.
//
// They end with the process that started them, however that ends: each reads its standard input, and stops when the
// operating system closes it. What they say until all of them serve is kept back, because who starts first warns that the
// others cannot be reached; it is told when a server ends meanwhile, or when they are not ready after a while.
//
// Which servers there are is looked up now and then: who has come is started, and who has gone is stopped.

import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";

/** A server that ended is started again after this. */
const RESTART_MS = 2000;
/** An ensemble that is not ready after this has something to tell. */
const PATIENCE_MS = 10_000;
const LOOK_MS = 500;

export interface EnsembleProcessesOptions {
  /** The zoo.cfg of each server, by its id. */
  readonly files: ReadonlyMap<number, string>;
  /** The same as it is now. */
  look(): Promise<ReadonlyMap<number, string>>;
  /** For all of them, each as after --set. */
  readonly settings: readonly string[];
  readonly terminal: Terminal;
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
}

export class EnsembleProcesses {
  /** Resolves when all have ended: with 0 after a stop signal, with a server's own code when that could not start. */
  readonly ended: Promise<ExitCode>;
  readonly #options: EnsembleProcessesOptions;
  #files: ReadonlyMap<number, string>;
  readonly #running = new Map<number, ChildProcess>();
  /** As what each server serves, by its id. */
  readonly #roles = new Map<number, string>();
  /** Lines from before all of them served; null when lines are told at once. */
  #keptBack: string[] | null = [];
  #restarts = new Set<NodeJS.Timeout>();
  /** All of them have served at some time: whoever cannot start now does not stop the others. */
  #haveServed = false;
  #isStopping = false;
  #exitCode: ExitCode = ExitCode.ok;
  #allEnded: (code: ExitCode) => void = () => {};

  /** Starts them. */
  constructor(options: EnsembleProcessesOptions) {
    this.#options = options;
    const { files, terminal } = options;
    this.#files = files;
    const forget = terminal.onStopSignal(() => this.#stop());
    const patience = setTimeout(() => this.#tellAll(), PATIENCE_MS);
    const looking = setInterval(() => void options.look().then((now) => this.#follow(now)), LOOK_MS);
    this.ended = new Promise<ExitCode>((resolve) => (this.#allEnded = resolve)).finally(() => {
      clearTimeout(patience);
      clearInterval(looking);
      forget();
    });
    for (const id of files.keys()) this.#start(id);
  }

  /** Of the servers that run, by their ids. */
  get pids(): Map<number, number> {
    return new Map(Array.from(this.#running, ([id, { pid = 0 }]) => [id, pid]));
  }

  #follow(now: ReadonlyMap<number, string>): void {
    if (this.#isStopping) return;
    const before = this.#files;
    this.#files = now;
    for (const id of now.keys()) {
      if (!before.has(id)) this.#options.terminal.complain(`${id}  has joined, pid ${this.#start(id).pid}\n`);
    }
    for (const id of before.keys()) if (!now.has(id)) this.#running.get(id)?.kill("SIGTERM");
  }

  #start(id: number): ChildProcess {
    const { program, settings } = this.#options;
    const sets = settings.flatMap((setting) => ["--set", setting]);
    const words = ["server", this.#files.get(id) ?? "", ...sets, "--until-input-ends"];
    const child = spawn(process.execPath, [program, ...words], { stdio: ["pipe", "ignore", "pipe"] });
    this.#running.set(id, child);
    createInterface({ input: child.stderr }).on("line", (line) => this.#said(id, line));
    // "close" comes after the last line, "exit" may come before it.
    child.once("close", (code) => this.#ended(id, code));
    return child;
  }

  #said(id: number, line: string): void {
    const text = `${id}  ${line}\n`;
    // Servers that stop one after the other lose each other.
    if (this.#isStopping && !line.includes(" ERROR ")) return;
    if (this.#keptBack === null) this.#options.terminal.complain(text);
    else this.#keptBack.push(text);
    const role = / serving clients {2}role=(\w+)/.exec(line)?.[1];
    if (role === undefined) return;
    const wereReady = this.#areReady;
    this.#roles.set(id, role);
    if (this.#areReady && !wereReady) this.#ready();
  }

  get #areReady(): boolean {
    return this.#roles.size === this.#files.size;
  }

  #ready(): void {
    const roles = [...this.#roles].sort(([a], [b]) => a - b).map(([id, role]) => `${id} ${role}`);
    this.#options.terminal.print(`ready: ${roles.join(", ")}\n\n`);
    this.#keptBack = null;
    this.#haveServed = true;
  }

  #tellAll(): void {
    for (const text of this.#keptBack ?? []) this.#options.terminal.complain(text);
    this.#keptBack = null;
  }

  #ended(id: number, code: number | null): void {
    const { terminal } = this.#options;
    this.#running.delete(id);
    if (this.#isStopping) {
      if (this.#running.size === 0) this.#allEnded(this.#exitCode);
      return;
    }
    const couldServe = this.#roles.delete(id);
    if (!this.#files.has(id)) return terminal.complain(`${id}  has left\n`);
    this.#tellAll();
    if (!this.#haveServed && !couldServe && code !== null && code !== 0) {
      terminal.complain(`${id}  cannot serve, so all are stopped\n`);
      this.#exitCode = code as ExitCode;
      return this.#stop();
    }
    terminal.complain(`${id}  has ended; it is started again in ${RESTART_MS / 1000} s\n`);
    const restart = setTimeout(() => {
      this.#restarts.delete(restart);
      if (!this.#files.has(id)) return;
      terminal.complain(`${id}  is started again, pid ${this.#start(id).pid}\n`);
    }, RESTART_MS);
    this.#restarts.add(restart);
  }

  #stop(): void {
    if (this.#isStopping) return;
    this.#isStopping = true;
    for (const restart of this.#restarts) clearTimeout(restart);
    for (const child of this.#running.values()) child.kill("SIGTERM");
    if (this.#running.size === 0) this.#allEnded(this.#exitCode);
  }
}
