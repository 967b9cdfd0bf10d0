/** What an entry's busy task can use, and the record of what it has observed. */
import {
  AbortError,
  QuotaExceededError,
  RequestError,
  RequestTimeoutError,
  SessionExpiredError,
  type ZooKeeper,
} from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";
import { pause } from "../../core/abort.ts";
import { NotHeldError, RecipeError } from "../../index.ts";
import type { Context } from "../entry.ts";
import { Outcome } from "../scenario.ts";

/** The pause between two steps of a task. */
const ROUND_MS = 1000;
/** The timeout in `BusyContext.wait`. Some faults last longer, so that calls time out during them. */
export const CALL_TIMEOUT_MS = 2500;
/** The parent of the nodes that prove that a write was applied. No fault changes it. */
export const RECEIPTS = "/receipts";
/** The prefix of the nodes that `pipeline` creates. */
export const PLAIN_WRITES = `${RECEIPTS}/plain-`;

/** A write of a task, with a token that no other write has. */
interface Write {
  readonly token: string;
  readonly outcome: Outcome;
  readonly isVisible: () => boolean;
  wasVisible: boolean;
}

/** A plain write, and the earlier ones that were still pending when it was issued. */
interface PipelinedWrite {
  readonly path: string;
  readonly outcome: Outcome;
  readonly pending: readonly PipelinedWrite[];
}

export function mayHaveHappened(error: unknown): boolean {
  return (error as Partial<RequestError> | undefined)?.mayHaveHappened === true;
}

/** The state of one run of the sweep. Tasks register their requirements here, and the sweep checks them. */
export class BusyContext<Recipe> {
  /** The client under test, which suffers the faults. */
  readonly self: Worker<Recipe>;
  /** The concurrent writer. */
  readonly peer: Worker<Recipe>;
  readonly workers: readonly Worker<Recipe>[];
  readonly path: string;
  readonly server: TestServer;
  /** Aborted at the end of the run. */
  readonly signal: AbortSignal;
  /** The options for a call that is not an endless loop. */
  readonly wait: { readonly signal: AbortSignal; readonly timeoutMs: number };
  readonly create: Context<Recipe>["create"];
  readonly own: Context<Recipe>["own"];
  /** Whether the fault of this run has removed nodes before their owner could know. */
  hasRemovedNodes = false;
  /** Whether the fault of this run has replaced the subtree at `path`, which loses queue entries and resets versions. */
  hasReplacedSubtree = false;
  readonly violations: Error[] = [];
  /** The number of completed steps of each activity. */
  readonly steps = new Map<string, number>();
  readonly activities: Outcome[] = [];
  readonly #nextNumber: () => number;
  readonly #invariants: (() => void)[] = [];
  readonly #goals = new Map<string, () => boolean>();
  readonly #finalChecks: (() => unknown)[] = [];
  readonly #writes: Write[] = [];
  readonly #pipelined: PipelinedWrite[] = [];
  /** The errors that `plain` and `storing` allow. */
  readonly #allowedErrors = new Set<unknown>();

  constructor(context: Context<Recipe>) {
    this.path = context.path;
    this.server = context.server;
    this.signal = context.wait.signal;
    this.wait = { signal: this.signal, timeoutMs: CALL_TIMEOUT_MS };
    this.create = context.create;
    this.own = context.own;
    this.#nextNumber = context.nextNumber;
    this.self = new Worker(this, "self", context.zk);
    this.peer = new Worker(this, "peer", context.other);
    this.workers = [this.self, this.peer];
  }

  // These are arrow functions, so that entries can destructure the context.

  /** Returns a string that is no part of any other token. */
  readonly nextToken = (): string => `t${this.#nextNumber()}t`;

  /** Fails the run unless `condition` holds. Unlike an assertion, it cannot be caught by the recipe. */
  readonly require = (condition: boolean, violation: string): void => {
    if (!condition) this.violations.push(new Error(violation));
  };

  /** Calls `check` regularly throughout the run, whenever the clients have received all that the server has sent. */
  readonly always = (check: () => void): void => void this.#invariants.push(check);

  /** Requires that `condition` becomes true again after the fault. */
  readonly eventually = (goal: string, condition: () => boolean): void => void this.#goals.set(goal, condition);

  /** Calls `check` after all activities have ended. */
  readonly atEnd = (check: () => unknown): void => void this.#finalChecks.push(check);

  /** Returns the data of a node as text, or "" if it has none. */
  readonly dataOf = (path: string): string => String(this.server.node(path)?.data ?? "");

  /**
   * Makes a write that contains a new token. If it fails without `mayHaveHappened`, `isVisible` must never be true for
   * that token.
   */
  readonly write = <T>(call: (token: string) => Promise<T>, isVisible: (token: string) => boolean): Promise<T> => {
    const token = this.nextToken();
    const result = this.storing(call(token));
    const outcome = new Outcome(() => result);
    this.#writes.push({ token, outcome, isVisible: () => isVisible(token), wasVisible: false });
    return result;
  };

  /** Like `write`, for a call that creates the node `receipt`. The node must exist if the call succeeds. */
  readonly writeReceipt = <T>(call: (receipt: string) => Promise<T>): Promise<T> => {
    const exists = (token: string): boolean => this.server.node(`${RECEIPTS}/${token}`) !== undefined;
    return this.write(async (token) => {
      const result = await call(`${RECEIPTS}/${token}`);
      this.atEnd(() => this.require(exists(token), `the write ${token} succeeded, but was not applied`));
      return result;
    }, exists);
  };

  /** Marks a write of the application, such as `guard`, which may fail with any error of the client. */
  readonly plain = <T>(write: Promise<T>): Promise<T> =>
    write.catch((error) => {
      if (error instanceof RequestError) this.#allowedErrors.add(error);
      throw error;
    });

  /** Marks a call that stores the caller's data. It reports an exceeded quota, whereas other calls retry. */
  readonly storing = <T>(call: Promise<T>): Promise<T> =>
    call.catch((error) => {
      if (error instanceof QuotaExceededError) this.#allowedErrors.add(error);
      throw error;
    });

  /** Issues plain writes on the client under test without awaiting them. The applied ones must form a prefix. */
  async pipeline(count: number): Promise<void> {
    const writes = Array.from({ length: count }, () => {
      const path = PLAIN_WRITES + this.nextToken();
      const pending = this.#pipelined.filter(({ outcome }) => outcome.state === "pending");
      const result = this.plain(this.self.zk.create(path));
      this.#pipelined.push({ path, pending, outcome: new Outcome(() => result) });
      return result;
    });
    await Promise.all(writes);
  }

  /** Whether the documentation of the recipes allows a call to fail with this error under the fault of this run. */
  isExpected(error: unknown): boolean {
    if (this.#allowedErrors.has(error)) return true;
    if (error instanceof NotHeldError || error instanceof RequestTimeoutError) return true;
    if (error instanceof AbortError) {
      // A write that is in flight when its lock is lost stops waiting for the response.
      return this.signal.aborted || (error.mayHaveHappened && error.cause instanceof NotHeldError);
    }
    if (error instanceof SessionExpiredError) return error.mayHaveHappened;
    return this.hasReplacedSubtree && error instanceof RecipeError;
  }

  // --- called by the sweep

  /** Looks for the effects of writes. A later write can overwrite them, so call it whenever the server sends data. */
  observeWrites(): void {
    if (!this.server.isUp) return;
    for (const write of this.#writes) if (write.outcome.state !== "resolved") write.wasVisible ||= write.isVisible();
  }

  checkInvariants(): void {
    for (const check of this.#invariants) check();
  }

  get unmetGoals(): string[] {
    return [...this.#goals].filter(([, condition]) => !condition()).map(([goal]) => goal);
  }

  async checkEnd(): Promise<void> {
    this.observeWrites();
    for (const { token, outcome, wasVisible } of this.#writes) {
      const isDenied = outcome.state === "rejected" && !mayHaveHappened(outcome.error);
      this.require(!(isDenied && wasVisible), `mayHaveHappened is false, but ${token} was applied: ${outcome}`);
    }
    for (const write of this.#pipelined) this.#checkOrder(write);
    for (const check of this.#finalChecks) await check();
  }

  #checkOrder({ path, outcome, pending }: PipelinedWrite): void {
    const zxidOf = (node: string): number | undefined => this.server.node(node)?.stat.czxid;
    const zxid = zxidOf(path);
    if (zxid === undefined) {
      this.require(outcome.state === "rejected", `${path} was not applied, but ${outcome}`);
      return;
    }
    const isDenied = outcome.state === "rejected" && !mayHaveHappened(outcome.error);
    this.require(!isDenied, `mayHaveHappened is false, but ${path} was applied: ${outcome}`);
    for (const earlier of pending) {
      // A server's refusal concerns only the refused write.
      const isRefused = /THROTTLEDOP in|QUOTAEXCEEDED in/.test(String(earlier.outcome.error));
      this.require(
        isRefused || (zxidOf(earlier.path) ?? zxid) < zxid,
        `the applied writes are not a prefix: ${path} was applied without ${earlier.path} before it; ${earlier.outcome}`,
      );
    }
  }
}

/** One of the two processes of a run. */
export class Worker<Recipe> {
  readonly name: string;
  readonly zk: ZooKeeper;
  /** Whether a task has given this process something to do. */
  isBusy = false;
  readonly #context: BusyContext<Recipe>;
  #recipe: Recipe | undefined;

  constructor(context: BusyContext<Recipe>, name: string, zk: ZooKeeper) {
    this.#context = context;
    this.name = name;
    this.zk = zk;
  }

  /** This process's instance of the recipe. */
  get recipe(): Recipe {
    this.#recipe ??= this.#context.create({}, this.zk);
    return this.#recipe;
  }

  /** Waits for one round, or until `stop` is aborted. */
  sleep(stop = this.#context.signal, ms = ROUND_MS): Promise<void> {
    return pause(this.zk.environment.clock, ms, stop);
  }

  /** Returns the function with which an activity reports a completed step. It must be called again after the fault. */
  progress(activity: string): () => void {
    const { steps } = this.#context;
    const key = `${activity} of ${this.name}`;
    steps.set(key, 0);
    return () => void steps.set(key, (steps.get(key) ?? 0) + 1);
  }

  /** Starts an endless loop such as `run`. It must not end before the context's signal, and must then resolve. */
  keepRunning(activity: string, run: () => Promise<unknown>): void {
    const { activities, signal, violations } = this.#context;
    const outcome = new Outcome(run);
    this.isBusy = true;
    activities.push(outcome);
    void outcome.settled.then(() => {
      if (signal.aborted && outcome.state === "resolved") return;
      violations.push(new Error(`${activity} of ${this.name} has ended: ${outcome}`, { cause: outcome.error }));
    });
  }

  /** Starts background work, and closes it at the end of the run. It must not end before that. */
  keepOpen<Handle extends AsyncDisposable & { readonly ended: Promise<void> }>(
    activity: string,
    start: () => Promise<Handle>,
    use?: (handle: Handle) => void,
  ): void {
    const { signal } = this.#context;
    const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    const started = new Outcome(start);
    this.#context.eventually(`${activity} of ${this.name} has started`, () => started.state === "resolved");
    this.keepRunning(activity, async () => {
      await started.settled;
      if (started.state === "rejected") throw started.error;
      const handle = started.value as Handle;
      use?.(handle);
      await Promise.race([handle.ended, aborted]);
      await handle[Symbol.asyncDispose]();
    });
  }

  /** Calls `step` once per round. It may fail only as documented, and must succeed again after the fault. */
  repeat(activity: string, step: () => Promise<unknown>): void {
    const context = this.#context;
    const completed = this.progress(activity);
    this.keepRunning(activity, async () => {
      while (!context.signal.aborted) {
        try {
          await step();
          completed();
        } catch (error) {
          if (!context.isExpected(error)) throw error;
        }
        await this.sleep();
      }
    });
  }
}
