import { RequestError, ZooKeeper } from "@vivarium/client";
import { RecipeError } from "@vivarium/recipes";
import { Machine } from "../environment/machine.ts";
import type { ClientIdentity, WorkloadClient, WorkloadOptions } from "../workload/workload.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";

export interface RecipeClientOptions extends ClientIdentity, WorkloadOptions {
  readonly recipeTests: readonly RecipeTest[];
  /** Called after each run of a recipe test. */
  readonly onRecipeTestEnd: (succeeded: boolean) => void;
  readonly recordResult: RecipeTestContext["recordResult"];
  readonly fail: RecipeTestContext["fail"];
}

const REOPEN_DELAY_MS = 200;
const SYNC_RETRY_MS = 100;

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
      const zk = this.#open();
      try {
        await zk.connected();
        if (this.#isPreparing) await this.#prepare(zk);
        const { thinkMs } = this.#options.swarm;
        const concurrency = this.#options.sim.rng("workload").between(1, 3);
        await Promise.all(Array.from({ length: concurrency }, () => this.#runRecipeTests(zk, thinkMs)));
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

  #open(): ZooKeeper {
    const { sim, connectString, swarm } = this.#options;
    const name = `${this.name}.${++this.#sessions}`;
    const zk = new ZooKeeper(connectString, {
      sessionTimeoutMs: swarm.sessionTimeoutMs,
      connectTimeoutMs: swarm.sessionTimeoutMs * 2,
      ...this.#options.detectors.ofClient(this.name),
      backoff: { maxMs: 2000 },
      renewSession: sim.rng("workload").chance(0.5),
      clock: this.machine.clock,
      network: this.machine.network,
      random: sim.stream("programs").fork(name),
      onSessionEvent: (event) => {
        const id = "sessionId" in event ? ` 0x${event.sessionId.toString(16)}` : "";
        sim.trace.add(name, "session", `${event.type}${id}`);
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

  async #runRecipeTests(zk: ZooKeeper, thinkMs: number): Promise<void> {
    const { sim, recipeTests, onRecipeTestEnd, recordResult, fail } = this.#options;
    const rng = sim.rng("workload");
    const context: RecipeTestContext = { zk, name: this.name, rng, sleep: (ms) => this.#sleep(ms), recordResult, fail };
    while (!this.#isFinishing && !isSessionEnded(zk)) {
      try {
        await rng.pick(recipeTests).run(context);
        onRecipeTestEnd(true);
      } catch (error) {
        if (!isExpected(error)) throw error;
        sim.trace.add(this.name, "reply", `${(error as Error).message}`);
        onRecipeTestEnd(false);
      }
      await this.#sleep(rng.waitMs(thinkMs));
    }
  }

  /** Waits until the servers have replied to all earlier requests. Returns false if the session ends first. */
  async #finalSync(zk: ZooKeeper): Promise<boolean> {
    while (!isSessionEnded(zk)) {
      try {
        await zk.sync();
        return true;
      } catch (error) {
        if (!isExpected(error)) throw error;
        await this.#sleep(SYNC_RETRY_MS);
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
  return error instanceof RequestError || error instanceof RecipeError;
}
