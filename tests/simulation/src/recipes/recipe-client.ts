import { RequestError, ZooKeeper } from "@vivarium/client";
import { createLogger, type LogRecord } from "@vivarium/core/runtime";
import { RecipeError } from "@vivarium/recipes";
import { Machine } from "../environment/machine.ts";
import type { ClientIdentity, WorkloadClient, WorkloadOptions } from "../workload/workload.ts";
import type { OwnershipChecker } from "./ownership.ts";
import { PlannedError, type RecipeTest, type RecipeTestContext } from "./recipe-test-types.ts";

export interface RecipeClientOptions extends ClientIdentity, WorkloadOptions {
  readonly recipeTests: readonly RecipeTest[];
  /** Called after each run of a recipe test. */
  readonly onRecipeTestEnd: (succeeded: boolean) => void;
  readonly ownership: OwnershipChecker;
  readonly recordResult: (recipeTest: RecipeTest, entry: string) => void;
  readonly fail: RecipeTestContext["fail"];
}

const REOPEN_DELAY_MS = 200;
const POLL_MS = 100;
/** The share of clients that renew their sessions. The others create a new `ZooKeeper` instance after an expiry. */
const RENEWAL_SHARE = 2 / 3;
/** The share of sessions that use write resolution. */
const RESOLVING_SHARE = 0.3;
/** The probability that a client that renews its sessions runs the `serve` function of a recipe test. */
const SERVICE_SHARE = 1 / 2;
/** The share of `maybeStall` calls that stall, and the share of those that pause the whole process. */
const STALL_SHARE = 1 / 8;
const PAUSE_SHARE = 3 / 4;
const LONGEST_STALL_MS = 20_000;

/**
 * A client machine that runs recipe tests, up to three at a time. It opens a new session when the current one expires.
 * After `finish`, it completes the running tests and stops.
 */
export class RecipeClient implements WorkloadClient {
  readonly machine: Machine;
  readonly #options: RecipeClientOptions;
  #zk: ZooKeeper | null = null;
  #sessions = 0;
  #isPreparing = false;
  #isFinishing = false;
  prepared = false;
  finished = false;

  constructor(options: RecipeClientOptions) {
    this.#options = options;
    this.machine = new Machine(options.sim, options);
  }

  get name(): string {
    return this.machine.name;
  }

  /** The id of the current session, or 0n while there is none. */
  get sessionId(): bigint {
    return this.#zk?.session.id ?? 0n;
  }

  start(): void {
    this.machine.boot();
    this.#options.sim.trace.add(this.name, "session", "the client starts");
    this.#drive().catch((error) => this.#options.onUncaughtError(error, this.name));
  }

  kill(): void {
    this.#zk = null;
    this.machine.kill();
  }

  prepare(): void {
    this.#isPreparing = true;
  }

  finish(): void {
    this.#isFinishing = true;
  }

  async close(): Promise<void> {
    await this.#zk?.close();
  }

  async #drive(): Promise<void> {
    while (!this.finished) {
      const rng = this.#options.sim.rng("workload");
      const renewSession = rng.chance(RENEWAL_SHARE);
      const zk = this.#open(renewSession);
      try {
        await zk.connected();
        if (this.#isPreparing) await this.#prepare(zk);
        const loops = Array.from({ length: rng.between(1, 3) }, () => this.#runRecipeTests(zk));
        await Promise.all(renewSession ? [...loops, this.#serve(zk)] : loops);
        if (this.#isFinishing) this.finished = await this.#finalSync(zk);
      } catch (error) {
        if (!isExpected(error)) throw error;
        // Close the session before opening another, or its nodes would stay in the wait queues with no client to delete
        // them.
        await zk.close();
      }
      if (!this.finished) await this.#sleep(REOPEN_DELAY_MS);
    }
  }

  #open(renewSession: boolean): ZooKeeper {
    const { sim, connectString, swarm, ownership } = this.#options;
    const sessionIds: bigint[] = [];
    const name = `${this.name}.${++this.#sessions}`;
    const zk = new ZooKeeper(connectString, {
      sessionTimeoutMs: swarm.sessionTimeoutMs,
      connectTimeoutMs: swarm.sessionTimeoutMs * 2,
      ...this.#options.detectors.ofClient(this.name),
      backoff: { maxMs: 2000 },
      renewSession,
      // Most clients do not resolve writes, so that the recipes' own handling of unknown outcomes is exercised.
      resolveWrites: sim.rng("workload").chance(RESOLVING_SHARE),
      logger: createLogger({ level: "warn", now: () => 0, write: (record) => this.#onWarning(record) }),
      clock: this.machine.clock,
      network: this.machine.network,
      random: sim.stream("programs").fork(name),
      onSessionEvent: (event) => {
        const id = "sessionId" in event ? ` 0x${event.sessionId.toString(16)}` : "";
        sim.trace.add(name, "session", `${event.type}${id}`);
        if (event.type !== "connected" || sessionIds.includes(event.sessionId)) return;
        ownership.recordSession(event.sessionId, sessionIds);
        sessionIds.push(event.sessionId);
      },
    });
    this.#zk = zk;
    return zk;
  }

  async #prepare(zk: ZooKeeper): Promise<void> {
    for (const { setupPaths = [] } of this.#options.recipeTests) {
      for (const path of setupPaths) await zk.ensurePath(path);
    }
    this.prepared = true;
    this.#isPreparing = false;
  }

  #contextOf(zk: ZooKeeper, recipeTest: RecipeTest): RecipeTestContext {
    const { sim, swarm, committedHistory, ownership, recordResult, fail } = this.#options;
    return {
      zk,
      name: this.name,
      rng: sim.rng("workload"),
      committedHistory,
      backlogMs: swarm.backlogMs ?? 0,
      doClocksJump: swarm.faults.wallJump !== undefined,
      sleep: (ms) => this.#sleep(ms),
      maybeStall: () => this.#maybeStall(zk),
      untilHealed: async () => {
        while (!this.#isFinishing) await this.#sleep(POLL_MS);
      },
      evict: async (path) => {
        ownership.recordEviction(path);
        await zk.delete(path);
      },
      recordResult: (entry) => recordResult(recipeTest, entry),
      fail,
    };
  }

  async #runRecipeTests(zk: ZooKeeper): Promise<void> {
    const { sim, swarm, recipeTests, onRecipeTestEnd } = this.#options;
    const rng = sim.rng("workload");
    while (!this.#isFinishing && !isSessionEnded(zk)) {
      try {
        const recipeTest = rng.pick(recipeTests);
        await recipeTest.run(this.#contextOf(zk, recipeTest));
        onRecipeTestEnd(true);
      } catch (error) {
        if (!isExpected(error)) throw error;
        sim.trace.add(this.name, "reply", `${(error as Error).message}`);
        onRecipeTestEnd(false);
      }
      await this.#sleep(rng.waitMs(swarm.thinkMs));
    }
  }

  /** Runs the long-lived part of some of the recipe tests. It must not fail, even with an expected error. */
  async #serve(zk: ZooKeeper): Promise<void> {
    const { sim, recipeTests, onUncaughtError } = this.#options;
    const chosen = recipeTests.filter(() => sim.rng("workload").chance(SERVICE_SHARE));
    try {
      await Promise.all(chosen.map((recipeTest) => recipeTest.serve?.(this.#contextOf(zk, recipeTest))));
    } catch (error) {
      onUncaughtError(error, this.name);
    }
  }

  async #maybeStall(zk: ZooKeeper): Promise<void> {
    const { sim, swarm } = this.#options;
    const rng = sim.rng("workload");
    if (this.#isFinishing || !rng.chance(STALL_SHARE)) return;
    const stallMs = rng.ms(swarm.sessionTimeoutMs / 2, Math.min(2 * swarm.sessionTimeoutMs, LONGEST_STALL_MS));
    if (rng.chance(PAUSE_SHARE)) {
      sim.trace.add(this.name, "fault", `is paused for ${stallMs} ms while it holds a recipe`);
      this.machine.freeze();
      sim.loop.after(stallMs, null, () => this.machine.thaw());
    }
    await this.#sleep(stallMs);
    if (rng.chance(0.5)) return;
    // Let the client notice an expiry and open its next session.
    do await this.#sleep(rng.ms(1, POLL_MS));
    while (zk.state !== "connected" && !isSessionEnded(zk));
  }

  /** Receives the client's log warnings, which include the errors of recipes that work in the background. */
  #onWarning({ message, fields: { recipe, error } }: LogRecord): void {
    if (recipe === undefined) return;
    this.#options.sim.trace.add(this.name, "log", message);
    if (!isExpected(error)) this.#options.onUncaughtError(error, this.name);
  }

  /** Waits until the servers have replied to all earlier requests. Returns false if the session ends first. */
  async #finalSync(zk: ZooKeeper): Promise<boolean> {
    while (!isSessionEnded(zk)) {
      try {
        await zk.sync();
        return true;
      } catch (error) {
        if (!isExpected(error)) throw error;
        await this.#sleep(POLL_MS);
      }
    }
    return false;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.machine.clock.setTimer(ms, resolve));
  }
}

function isSessionEnded({ state }: ZooKeeper): boolean {
  return state === "expired" || state === "closed" || state === "authFailed";
}

function isExpected(error: unknown): boolean {
  return error instanceof RequestError || error instanceof RecipeError || error instanceof PlannedError;
}
