import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "@vivarium/core/runtime";
import { freePort } from "@vivarium/test-support/processes";
import {
  type BaseReport,
  type CrashOptions,
  type CrashTest,
  countWrites,
  pickOne,
  runInTempDirectory,
  StandaloneHarness,
} from "./harness.ts";
import { chooseKillPoint, type KillPoint, waitForKillPoint } from "./kill-point.ts";
import { InvariantViolation } from "./reconcile.ts";
import { checkStandaloneRecovery, stopCleanly } from "./standalone-recovery.ts";

export interface CrashReport extends BaseReport {
  /** Number of kills at each kill point. */
  kills: Record<KillPoint, number>;
  /** Number of kills that left an unfinished snapshot behind. */
  unfinishedSnapshots: number;
  /** For each start, the time until the first session, in milliseconds. */
  readonly recoveryMs: number[];
}

/** The approximate time for a process to start and recover a small tree. */
const RECOVERY_MS = 400;

/**
 * The standalone crash test. A server under load is killed with SIGKILL and restarted on the same directory. Each
 * writer's subtree must then reflect a prefix of its operations that includes all acknowledged ones. Sessions must be
 * resumable and keep their ephemeral znodes.
 *
 * SIGKILL does not clear the page cache. The test shows that a write is acknowledged only after it was written, and that
 * recovery handles partial files. It does not show that the data was synced to disk.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export function runCrashTest(options: CrashOptions<CrashReport>): Promise<CrashReport> {
  return runInTempDirectory(
    { name: "crash", seed: options.seed },
    async (home) => new StandaloneCrashTest(options, new StandaloneHarness(home, await freePort())),
  );
}

class StandaloneCrashTest implements CrashTest<CrashReport> {
  readonly #options: CrashOptions<CrashReport>;
  readonly #harness: StandaloneHarness;
  readonly #random: SeededRandom;
  readonly report: CrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    applied: 0,
    kills: { "any time": 0, snapshot: 0, "log roll": 0, recovery: 0 },
    unfinishedSnapshots: 0,
    recoveryMs: [],
  };

  constructor(options: CrashOptions<CrashReport>, harness: StandaloneHarness) {
    this.#options = options;
    this.#harness = harness;
    this.#random = new SeededRandom(options.seed);
  }

  get diagnostics(): string {
    return this.#harness.diagnostics;
  }

  async run(): Promise<void> {
    const harness = this.#harness;
    const { dataDir } = harness;
    await this.#start();
    await harness.addWriters(this.#random);
    if (!existsSync(join(dataDir, "version-2"))) throw new Error(`no version-2 in ${dataDir}`);
    while (this.report.rounds < this.#options.rounds) {
      await this.#round();
      this.report.rounds++;
      this.#options.onRound?.(this.report);
    }
    await stopCleanly("the server", harness.server);
    await checkStandaloneRecovery({ name: "the server", dataDir, compare: (port) => harness.reconcile(port) });
  }

  end(): Promise<void> {
    return this.#harness.kill();
  }

  async #round(): Promise<void> {
    const harness = this.#harness;
    const random = this.#random;
    const killPoint = chooseKillPoint(random);
    const directory = join(harness.dataDir, "version-2");
    const withinMs = this.#options.secondsPerRound * 1000;
    const triggered = await harness.writeUntilKilled(() =>
      waitForKillPoint({ killPoint, random, directory, withinMs }),
    );
    this.report.kills[triggered ? killPoint : "any time"]++;
    if (readdirSync(directory).some((name) => /^snapshot\..*\.tmp$/.test(name))) this.report.unfinishedSnapshots++;
    if (killPoint === "recovery") await this.#killWhileRecovering();
    await this.#start();
    await harness.reconcile();
    Object.assign(this.report, countWrites(harness.writers));
  }

  async #start(): Promise<void> {
    const server = this.#harness.start(this.#settings());
    this.report.recoveryMs.push(await server.waitUntilServing());
    const errorLine = / ERROR .*/.exec(server.output);
    if (errorLine !== null) throw new InvariantViolation(`the server logged an error at startup: ${errorLine[0]}`);
  }

  /**
   * Picks random server settings. Small values cause frequent log rolls and snapshots. Autopurge runs at every start.
   */
  #settings(): Record<string, string | number> {
    const random = this.#random;
    return {
      snapCount: pickOne(random, 20, 60, 200, 1000),
      preAllocSize: pickOne(random, 16, 64, 1024),
      "snapshot.compression.method": pickOne(random, "", "", "gz", "snappy"),
      "autopurge.purgeInterval": 1,
      maxClientCnxns: 0,
    };
  }

  async #killWhileRecovering(): Promise<void> {
    const server = this.#harness.start(this.#settings());
    await Promise.race([server.waitUntilServing(), delay(this.#random.int(RECOVERY_MS))]);
    await server.kill();
  }
}
