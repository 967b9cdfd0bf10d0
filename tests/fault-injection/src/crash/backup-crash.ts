import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient, freePort, ServerProcess } from "@vivarium/test-support/processes";
import {
  type BaseReport,
  type CrashOptions,
  type CrashTest,
  countWrites,
  pickOne,
  runInTempDirectory,
  StandaloneHarness,
} from "../crash/harness.ts";
import { observe } from "../crash/observation.ts";
import { InvariantViolation } from "../crash/reconcile.ts";
import { type BackupGuarantees, isInterrupted, newestBackup, runVivarium } from "./backup-command.ts";
import { History } from "./history.ts";
import { stopCleanly } from "./standalone-recovery.ts";

export interface BackupCrashReport extends BaseReport {
  /** Number of restored backups, by source: the server's archive or `vivarium backup`. */
  readonly restored: { archive: number; command: number };
  /** Number of restores to a point before the end of the backup. */
  earlier: number;
  /** Number of kills that left a partially written backup. */
  interrupted: number;
}

/** A backup that was restored to `dataDir`, up to and including the zxid `through`. */
interface RestoredBackup extends BackupGuarantees {
  readonly through: number;
  readonly dataDir: string;
}

const POLL_MS = 10;

/**
 * The backup crash test. A server under load archives its data while `vivarium backup` copies its directory, and both
 * are killed with SIGKILL at random times. The newest backup is then restored, fully or to an earlier point in time. The
 * restored tree must equal the state after that transaction, and the backup must contain every write that was
 * acknowledged before its timestamp.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export function runBackupCrashTest(options: CrashOptions<BackupCrashReport>): Promise<BackupCrashReport> {
  return runInTempDirectory(
    { name: "backup-crash", seed: options.seed },
    async (directory) => new BackupCrashTest(options, directory, await freePort()),
  );
}

class BackupCrashTest implements CrashTest<BackupCrashReport> {
  readonly #options: CrashOptions<BackupCrashReport>;
  readonly #directory: string;
  readonly #harness: StandaloneHarness;
  readonly #random: SeededRandom;
  /** Each writer's history, by the root of its subtree. */
  readonly #histories = new Map<string, History>();
  readonly report: BackupCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    applied: 0,
    restored: { archive: 0, command: 0 },
    earlier: 0,
    interrupted: 0,
  };

  constructor(options: CrashOptions<BackupCrashReport>, directory: string, port: number) {
    this.#options = options;
    this.#directory = directory;
    this.#harness = new StandaloneHarness(join(directory, "data"), port);
    this.#random = new SeededRandom(options.seed);
  }

  get diagnostics(): string {
    return this.#harness.diagnostics;
  }

  async run(): Promise<void> {
    await this.#start();
    await this.#addWriters();
    // Create the first backups, so that every round has one to restore.
    await this.#vivarium("backup", this.#harness.dataDir, "--to", join(this.#directory, "command"));
    while ((newestBackup(join(this.#directory, "archive"))?.last ?? 0) < this.#createdZxid) await delay(POLL_MS);
    while (this.report.rounds < this.#options.rounds) {
      await this.#round();
      this.report.rounds++;
      this.#options.onRound?.(this.report);
    }
    await stopCleanly("the server", this.#harness.server);
    for (const folder of ["archive", "command"])
      await this.#vivarium("backup", "verify", join(this.#directory, folder));
  }

  end(): Promise<void> {
    return this.#harness.kill();
  }

  /** The first zxid at which the subtrees of all writers exist. */
  get #createdZxid(): number {
    return Math.max(...this.#harness.writers.map(({ createdZxid }) => createdZxid));
  }

  async #start(): Promise<void> {
    const random = this.#random;
    const server = this.#harness.start({
      snapCount: pickOne(random, 60, 200, 1000),
      preAllocSize: pickOne(random, 16, 64, 1024),
      maxClientCnxns: 0,
      "autopurge.purgeInterval": 1,
      "snapshot.compression.method": pickOne(random, "", "", "gz", "snappy"),
      "archive.folder": join(this.#directory, "archive"),
      "archive.interval": pickOne(random, 10, 10, 50),
      "archive.renewal": pickOne(random, 10, 500, 86_400_000),
      "archive.keep": pickOne(random, 2, 5),
    });
    await server.waitUntilServing();
  }

  async #addWriters(): Promise<void> {
    await this.#harness.addWriters(this.#random);
    for (const writer of this.#harness.writers) {
      const history = new History(writer.root, writer.createdZxid);
      writer.onDone = (operation, isAcknowledged) => history.add(operation, isAcknowledged ? Date.now() : null);
      this.#histories.set(writer.root, history);
    }
  }

  async #round(): Promise<void> {
    const withinMs = this.#options.secondsPerRound * 1000;
    const source = this.#random.int(3) === 0 ? "command" : "archive";
    await this.#harness.writeUntilKilled(() =>
      Promise.all([source === "command" && this.#runBackupCommand(withinMs), delay(this.#random.int(withinMs))]),
    );
    const folder = join(this.#directory, source);
    if (isInterrupted(folder)) this.report.interrupted++;
    const restored = await this.#restore(folder);
    await this.#start();
    await this.#harness.reconcile();
    for (const history of this.#histories.values()) history.saveCheckpoint();
    Object.assign(this.report, countWrites(this.#harness.writers));
    await this.#checkRestored(restored);
    this.report.restored[source]++;
  }

  /** Runs `vivarium backup` while the server is writing, and kills it in half of the runs. */
  async #runBackupCommand(withinMs: number): Promise<void> {
    const full = this.#random.int(3) === 0 ? ["--full"] : [];
    const folder = join(this.#directory, "command");
    const run = runVivarium("backup", this.#harness.dataDir, "--to", folder, "--keep", "3", ...full);
    if (this.#random.int(2) === 0) {
      await delay(this.#random.int(4 * withinMs));
      run.child.kill("SIGKILL");
    }
    const { status, output } = await run.ended;
    if (status !== "exit code 0" && status !== "SIGKILL")
      throw new InvariantViolation(`vivarium backup: ${status}\n${output}`);
  }

  /** Restores the newest backup, in half of the runs to a random earlier zxid. */
  async #restore(folder: string): Promise<RestoredBackup> {
    const guarantees = newestBackup(folder);
    if (guarantees === null) throw new InvariantViolation(`${folder} no longer contains a backup`);
    const { last } = guarantees;
    const first = Math.max(guarantees.first, this.#createdZxid);
    const through = this.#random.int(2) === 0 ? last : first + this.#random.int(last - first + 1);
    if (through < last) this.report.earlier++;
    const dataDir = join(this.#directory, "restored");
    rmSync(dataDir, { recursive: true, force: true });
    // Expiring the sessions would delete their ephemeral nodes, which the comparison includes.
    await this.#vivarium("restore", folder, "--to", dataDir, "--at", `0x${through.toString(16)}`, "--keep-sessions");
    return { ...guarantees, through, dataDir };
  }

  async #vivarium(...args: string[]): Promise<void> {
    const { status, output } = await runVivarium(...args).ended;
    if (status !== "exit code 0") throw new InvariantViolation(`vivarium ${args.join(" ")}: ${status}\n${output}`);
  }

  async #checkRestored({ directory, checkedMs, last, through, dataDir }: RestoredBackup): Promise<void> {
    const server = new ServerProcess({ dataDir, port: await freePort() });
    try {
      await server.waitUntilServing();
      const client = await CheckingClient.connect({ port: server.port });
      for (const [root, history] of this.#histories) {
        const requiredZxid = history.acknowledgedBefore(checkedMs);
        if (requiredZxid > last) {
          throw new InvariantViolation(
            `${directory} ends at zxid 0x${last.toString(16)}, but 0x${requiredZxid.toString(16)} was acknowledged before its timestamp`,
          );
        }
        history.check(await observe(client, root), through);
      }
      client.destroy();
    } finally {
      await server.kill();
    }
  }
}
