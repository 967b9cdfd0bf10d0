/** Builds and controls benchmarks/crowd, a program in Go whose clients cost a fraction of what the servers do. */
import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { promisify } from "node:util";
import type { Address } from "../../../packages/cli/src/load-generator/index.ts";
import { CLIENT_CERTIFICATE } from "./suites/tls.ts";

/** What the clients have experienced since the last `reset`. */
export interface CrowdReport {
  /** Lost connections to members that were not stopped on purpose. */
  readonly disconnections: number;
  readonly expiredSessions: number;
  readonly longestPauseMs: number;
  /** The longest time by which the load generator woke a client too late. */
  readonly longestDelayMs: number;
  /** The load generator's share of one core. */
  readonly cpuPercent: number;
  /** The clients for which the call still waited at its deadline. */
  readonly pending: number;
}

export class CrowdClients implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #reports: AsyncIterator<string>;

  /** @param directory Where to put the executable. */
  static async start(directory: string, addresses: readonly Address[]): Promise<CrowdClients> {
    const program = join(directory, "crowd");
    const cwd = join(import.meta.dirname, "../../crowd");
    await promisify(execFile)("go", ["build", "-buildvcs=false", "-o", program], { cwd }).catch((cause) => {
      throw new Error("failed to compile benchmarks/crowd: the benchmark needs Go 1.27", { cause });
    });
    return new CrowdClients(program, addresses);
  }

  private constructor(program: string, addresses: readonly Address[]) {
    const args = [CLIENT_CERTIFICATE, ...addresses.map(({ host, port }) => `${host}:${port}`)];
    this.#child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#reports = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Starts a client for each list of paths to watch, and waits until all clients have their sessions, nodes and watches. */
  add(watches: readonly (readonly string[])[], deadlineMs: number): Promise<CrowdReport> {
    return this.#ask({ do: "add", watches, deadlineMs });
  }

  /** Waits until each client has completed a new write. */
  untilRecovered(deadlineMs: number): Promise<CrowdReport> {
    return this.#ask({ do: "recover", deadlineMs });
  }

  /** Says whether a member is stopped on purpose. */
  setMember(member: number, state: "stopped" | "serving"): Promise<CrowdReport> {
    return this.#ask({ do: state, member });
  }

  reset(): Promise<CrowdReport> {
    return this.#ask({ do: "reset" });
  }

  async #ask(command: object): Promise<CrowdReport> {
    this.#child.stdin.write(`${JSON.stringify(command)}\n`);
    const { done, value } = await this.#reports.next();
    if (done) throw new Error("the load generator of the crowd has exited");
    return JSON.parse(value) as CrowdReport;
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}
