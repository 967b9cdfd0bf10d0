/**
 * The crash trial of backups: a server archives what its writers do, and both get SIGKILL at any time; so does
 * `vivarium backup`, which copies the directory of the same server meanwhile. Whatever the newest backup then says it has is restored, at its
 * end or at any moment before, and a server on it must show exactly what there was after that transaction, with everything
 * that was acknowledged before the backup's time.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "@vivarium/core/runtime";
import { Caller } from "../caller.ts";
import { observe } from "../crash/observation.ts";
import { BrokenPromise } from "../crash/reconcile.ts";
import { Writer } from "../crash/writer.ts";
import { freePort, ServerProcess } from "../server-process.ts";
import { isInterrupted, newestBackup, type Promised, type Run, runVivarium } from "./command.ts";
import { History } from "./history.ts";

export interface BackupCrashOptions {
  readonly rounds: number;
  readonly seed: number;
  /** Longest time that writers run before a kill. */
  readonly secondsPerRound: number;
  readonly onRound?: (report: BackupCrashReport) => void;
}

export interface BackupCrashReport {
  rounds: number;
  acknowledged: number;
  inDoubt: number;
  carriedOut: number;
  /** Restored backups, by who took them, and how many of them to a moment before their end. */
  readonly restored: { archive: number; command: number };
  earlier: number;
  /** Kills that left something half written. */
  interrupted: number;
}

const WRITERS = 3;
const POLL_MS = 10;
const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** @throws BrokenPromise with the seed, the round and the directory, which then stays */
export async function backupCrashTrial(options: BackupCrashOptions): Promise<BackupCrashReport> {
  const home = mkdtempSync(join(tmpdir(), "vivarium-backup-crash-"));
  const trial = new BackupTrial(options, home, await freePort());
  try {
    await trial.run();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const where = `seed ${options.seed}, round ${trial.report.rounds + 1}, data in ${home}`;
    throw new BrokenPromise(`${error.message}\n${where}\nthe server's last words:\n${trial.lastWords}`, {
      cause: error,
    });
  } finally {
    await trial.kill();
  }
  rmSync(home, { recursive: true, force: true });
  return trial.report;
}

class BackupTrial {
  readonly #options: BackupCrashOptions;
  readonly #home: string;
  readonly #port: number;
  readonly #random: SeededRandom;
  readonly #writers: { readonly writer: Writer; readonly history: History }[] = [];
  #server: ServerProcess | null = null;
  readonly report: BackupCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    carriedOut: 0,
    restored: { archive: 0, command: 0 },
    earlier: 0,
    interrupted: 0,
  };

  constructor(options: BackupCrashOptions, home: string, port: number) {
    this.#options = options;
    this.#home = home;
    this.#port = port;
    this.#random = new SeededRandom(options.seed);
  }

  get lastWords(): string {
    return this.#server?.output.slice(-3000) ?? "";
  }

  async run(): Promise<void> {
    await this.#start();
    await this.#createWriters();
    // From now on there is something to restore in each round.
    await this.#vivarium("backup", join(this.#home, "data"), "--to", join(this.#home, "command"));
    while ((newestBackup(join(this.#home, "archive"))?.last ?? 0) < this.#createdZxid) await delay(POLL_MS);
    while (this.report.rounds < this.#options.rounds) {
      await this.#round();
      this.report.rounds++;
      this.#options.onRound?.(this.report);
    }
    await this.#server?.stop();
    for (const folder of ["archive", "command"]) await this.#vivarium("backup", "verify", join(this.#home, folder));
  }

  /** From when on all writers have their parts of the tree. */
  get #createdZxid(): number {
    return Math.max(...this.#writers.map(({ writer }) => writer.createdZxid));
  }

  async kill(): Promise<void> {
    await this.#server?.kill();
  }

  async #start(): Promise<void> {
    const pick = <T>(...values: T[]) => values[this.#random.int(values.length)] as T;
    const settings = {
      snapCount: pick(60, 200, 1000),
      preAllocSize: pick(16, 64, 1024),
      maxClientCnxns: 0,
      "autopurge.purgeInterval": 1,
      "snapshot.compression.method": pick("", "", "gz", "snappy"),
      "archive.folder": join(this.#home, "archive"),
      "archive.interval": pick(10, 10, 50),
      "archive.renewal": pick(10, 500, 86_400_000),
      "archive.keep": pick(2, 5),
    };
    this.#server = new ServerProcess({ dataDir: join(this.#home, "data"), port: this.#port, settings });
    await this.#server.serving();
  }

  async #createWriters(): Promise<void> {
    const client = await Caller.connect({ port: this.#port });
    for (let i = 0; i < WRITERS; i++) {
      const writer = await Writer.create(client, `/w${i}`, this.#random.fork(`writer ${i}`));
      const history = new History(writer.root, writer.createdZxid);
      writer.onDone = (operation, isAcknowledged) => history.add(operation, isAcknowledged ? Date.now() : null);
      this.#writers.push({ writer, history });
    }
    client.destroy();
  }

  async #round(): Promise<void> {
    const writing = Promise.all(this.#writers.map(({ writer }) => writer.write(this.#port)));
    const withinMs = this.#options.secondsPerRound * 1000;
    const copying = this.#random.int(3) === 0 ? this.#copy(withinMs) : null;
    await Promise.race([
      Promise.all([delay(this.#random.int(withinMs)), copying]),
      writing.then(() => {
        throw new BrokenPromise("a connection was lost while the server was running");
      }),
    ]);
    await this.kill();
    for (const { writer } of this.#writers) writer.disconnect();
    await writing;
    const folder = join(this.#home, copying === null ? "archive" : "command");
    if (isInterrupted(folder)) this.report.interrupted++;
    const restored = await this.#restore(folder);
    await this.#start();
    await this.#reconcile();
    await this.#compare(restored);
    this.report.restored[copying === null ? "archive" : "command"]++;
  }

  /** The command copies what the server is writing, and is killed in half of the cases. */
  async #copy(withinMs: number): Promise<void> {
    const full = this.#random.int(3) === 0 ? ["--full"] : [];
    const folder = join(this.#home, "command");
    const run: Run = runVivarium("backup", join(this.#home, "data"), "--to", folder, "--keep", "3", ...full);
    if (this.#random.int(2) === 0) {
      await delay(this.#random.int(4 * withinMs));
      run.child.kill("SIGKILL");
    }
    const { how, said } = await run.ended;
    if (how !== "exit code 0" && how !== "SIGKILL") throw new BrokenPromise(`vivarium backup: ${how}\n${said}`);
  }

  /** Brings back the newest backup, in half of the cases as it was at a moment before its end. */
  async #restore(folder: string): Promise<Promised & { through: number; dataDir: string }> {
    const promised = newestBackup(folder);
    if (promised === null) throw new BrokenPromise(`${folder} had a backup, and has none`);
    const { last } = promised;
    const first = Math.max(promised.first, this.#createdZxid);
    const through = this.#random.int(2) === 0 ? last : first + this.#random.int(last - first + 1);
    if (through < last) this.report.earlier++;
    const dataDir = join(this.#home, "restored");
    rmSync(dataDir, { recursive: true, force: true });
    // Expiring the sessions would delete their ephemeral nodes, which the comparison includes.
    await this.#vivarium("restore", folder, "--to", dataDir, "--at", `0x${through.toString(16)}`, "--keep-sessions");
    return { ...promised, through, dataDir };
  }

  async #vivarium(...words: string[]): Promise<void> {
    const { how, said } = await runVivarium(...words).ended;
    if (how !== "exit code 0") throw new BrokenPromise(`vivarium ${words.join(" ")}: ${how}\n${said}`);
  }

  async #reconcile(): Promise<void> {
    const client = await Caller.connect({ port: this.#port });
    for (const { writer, history } of this.#writers) {
      writer.reconcile(await observe(client, writer.root));
      history.mark();
    }
    client.destroy();
    const sum = (value: (writer: Writer) => number) =>
      this.#writers.reduce((total, { writer }) => total + value(writer), 0);
    this.report.acknowledged = sum((writer) => writer.acknowledged);
    this.report.inDoubt = sum((writer) => writer.doubts.total);
    this.report.carriedOut = sum((writer) => writer.doubts.carriedOut);
  }

  async #compare({ directory, checkedMs, last, through, dataDir }: Promised & { through: number; dataDir: string }) {
    const server = new ServerProcess({ dataDir, port: await freePort() });
    try {
      await server.serving();
      const client = await Caller.connect({ port: server.port });
      for (const { writer, history } of this.#writers) {
        const needed = history.acknowledgedBefore(checkedMs);
        if (needed > last) {
          throw new BrokenPromise(
            `${directory} ends with 0x${last.toString(16)}, and 0x${needed.toString(16)} was acknowledged before its time`,
          );
        }
        history.check(await observe(client, writer.root), through);
      }
      client.destroy();
    } finally {
      await server.kill();
    }
  }
}
