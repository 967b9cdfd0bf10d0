/** Code shared by the crash tests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient, ServerProcess } from "@vivarium/test-support/processes";
import { observe } from "./observation.ts";
import { InvariantViolation } from "./reconcile.ts";
import { Writer } from "./writer.ts";

const WRITERS = 3;

export interface CrashOptions<Report> {
  readonly rounds: number;
  readonly seed: number;
  /** The maximum time under load before a kill. */
  readonly secondsPerRound: number;
  /** Called after each round. */
  readonly onRound?: (report: Report) => void;
}

export interface WriteCounts {
  acknowledged: number;
  /** Number of operations that had no reply when their connection was lost. */
  inDoubt: number;
  /** Number of in-doubt operations that turned out to be applied. */
  applied: number;
}

export interface BaseReport extends WriteCounts {
  /** Number of completed rounds. */
  rounds: number;
}

export interface CrashTest<Report extends BaseReport> {
  readonly report: Report;
  /** Diagnostics for a failure message, such as the end of the server log. */
  readonly diagnostics: string;
  run(): Promise<void>;
  /** Kills all processes that are still running. */
  end(): Promise<void>;
}

/**
 * Runs a crash test in a temporary directory. The directory is removed on success and kept on failure.
 *
 * @throws InvariantViolation with the seed, the round and the directory.
 */
export async function runInTempDirectory<Report extends BaseReport>(
  { name, seed }: { name: string; seed: number },
  create: (directory: string) => Promise<CrashTest<Report>>,
): Promise<Report> {
  const directory = mkdtempSync(join(tmpdir(), `vivarium-${name}-`));
  const test = await create(directory);
  try {
    await test.run();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const where = `seed ${seed}, round ${test.report.rounds + 1}, data in ${directory}`;
    throw new InvariantViolation(`${error.message}\n${where}\n${test.diagnostics}`, { cause: error });
  } finally {
    await test.end();
  }
  rmSync(directory, { recursive: true, force: true });
  return test.report;
}

/** Creates the writers, each with a separate subtree. */
export async function createWriters(client: CheckingClient, random: SeededRandom): Promise<Writer[]> {
  const writers: Writer[] = [];
  for (let i = 0; i < WRITERS; i++) writers.push(await Writer.create(client, `/w${i}`, random.fork(`writer ${i}`)));
  return writers;
}

export function countWrites(writers: readonly Writer[]): WriteCounts {
  const sum = (value: (writer: Writer) => number) => writers.reduce((total, writer) => total + value(writer), 0);
  return {
    acknowledged: sum((writer) => writer.acknowledged),
    inDoubt: sum((writer) => writer.inDoubtCounts.total),
    applied: sum((writer) => writer.inDoubtCounts.applied),
  };
}

export const pickOne = <T>(random: SeededRandom, ...values: T[]): T => values[random.int(values.length)] as T;

/** A standalone server that is repeatedly killed and restarted on the same directory, and the writers that load it. */
export class StandaloneHarness {
  readonly dataDir: string;
  readonly writers: Writer[] = [];
  /** The most recently started process. */
  server: ServerProcess | null = null;
  readonly #port: number;

  constructor(dataDir: string, port: number) {
    this.dataDir = dataDir;
    this.#port = port;
  }

  get diagnostics(): string {
    return `server log:\n${this.server?.output.slice(-3000) ?? ""}`;
  }

  /** Starts the server without waiting until it is ready. */
  start(settings: Readonly<Record<string, string | number>>): ServerProcess {
    this.server = new ServerProcess({ dataDir: this.dataDir, port: this.#port, settings });
    return this.server;
  }

  async kill(): Promise<void> {
    await this.server?.kill();
  }

  async addWriters(random: SeededRandom): Promise<void> {
    const client = await CheckingClient.connect({ port: this.#port });
    this.writers.push(...(await createWriters(client, random)));
    client.destroy();
  }

  /** Runs the writers until `trigger` resolves, then kills the server. Returns the result of `trigger`. */
  async writeUntilKilled<T>(trigger: () => Promise<T>): Promise<T> {
    const writing = Promise.all(this.writers.map((writer) => writer.write(this.#port)));
    const result = await Promise.race([
      trigger(),
      writing.then(() => {
        throw new InvariantViolation("a connection was lost while the server was running");
      }),
    ]);
    await this.kill();
    for (const writer of this.writers) writer.disconnect();
    await writing;
    return result;
  }

  /**
   * Checks each writer's subtree against its history, and resolves its in-doubt operations.
   *
   * @param port The server to read from. Default: the server under test.
   * @throws InvariantViolation
   */
  async reconcile(port = this.#port): Promise<void> {
    const client = await CheckingClient.connect({ port });
    for (const writer of this.writers) writer.reconcile(await observe(client, writer.root));
    client.destroy();
  }
}
