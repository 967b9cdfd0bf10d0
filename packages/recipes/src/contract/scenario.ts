/** The server, clients and assertions that every check uses. */
import assert from "node:assert/strict";
import { getEventListeners, setMaxListeners } from "node:events";
import process from "node:process";
import { inspect } from "node:util";
import type { ACL, ClientOptions, ZooKeeper } from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";
import { remainingEphemerals } from "../testing/recipe-test.ts";
import type { AnyEntry, Context } from "./entry.ts";
import { ObservedClient } from "./observed-client.ts";

export const SESSION_TIMEOUT_MS = 10_000;
/** The parent of the recipes' paths. It exists from the start. */
export const PARENT = "/app";
export const PATH = `${PARENT}/recipe`;
/** The longest virtual time that any step may take. */
export const STEP_LIMIT_MS = 120_000;
/** Enough time to reconnect and to finish a clean-up in the background. */
export const RECOVERY_MS = 3000;
/** A retry loop without a delay would stop virtual time, so a client is closed after this many replies. */
const FLOOD_REPLIES = 2000;
const POLL_MS = 10;

const ignore = (): void => undefined;
const silentLogger = { debug: ignore, info: ignore, warn: ignore };

/** One test of one entry. */
export interface Check {
  /** The key for `Entry.notApplicable`. */
  readonly id: string;
  readonly title: string;
  run(scenario: Scenario): Promise<void>;
}

/** The observable state of a promise. */
export class Outcome {
  state: "pending" | "resolved" | "rejected" = "pending";
  value: unknown;
  error: unknown;
  /** Resolves when the promise has settled. */
  readonly settled: Promise<void>;

  constructor(call: () => unknown) {
    this.settled = (async () => call())().then(
      (value) => {
        this.state = "resolved";
        this.value = value;
      },
      (error) => {
        this.state = "rejected";
        this.error = error;
      },
    );
  }

  /** Asserts a rejection with an instance of one of the classes. */
  assertRejected(what: string, ...classes: (abstract new (...args: never[]) => Error)[]): void {
    const expected = classes.map(({ name }) => name).join(" or ");
    const matches = classes.some((errorClass) => this.error instanceof errorClass);
    assert.ok(matches, `${what}: expected ${expected}, but ${this}`);
  }

  assertResolved(what: string): void {
    if (this.state === "resolved") return;
    throw new Error(`${what}: expected it to resolve, but ${this}`, { cause: this.error });
  }

  toString(): string {
    if (this.state === "pending") return "it is still pending";
    return this.state === "rejected"
      ? `it rejected with ${this.error}`
      : `it resolved with ${inspect(this.value, { depth: 0 })}`;
  }
}

/** A client under test, and the second client that its entry can use. */
export interface Clients {
  readonly observed: ObservedClient;
  readonly other: ZooKeeper;
}

export function isDisposable(value: unknown): value is AsyncDisposable {
  return typeof (value as Partial<AsyncDisposable> | null | undefined)?.[Symbol.asyncDispose] === "function";
}

/** A server in virtual time, for one check of one entry. */
export class Scenario {
  readonly entry: AnyEntry;
  readonly server: TestServer;
  /** The number of replies after which a client counts as flooding the server. */
  maxReplies = FLOOD_REPLIES;
  readonly #clients: { observed: ObservedClient; idleTimers: number }[] = [];
  #controller = longLivedController();
  #lastNumber = 0;

  constructor(entry: AnyEntry, server: TestServer) {
    this.entry = entry;
    this.server = server;
  }

  /** The long-lived signal in `Context.wait`. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Aborts `signal`, and replaces it for later calls. */
  abort(): void {
    this.#controller.abort();
    this.#controller = longLivedController();
  }

  /** Waits in virtual time, but does not advance it. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.server.clientOptions.clock.setTimer(ms, resolve));
  }

  nextNumber(): number {
    return ++this.#lastNumber;
  }

  /** Connects a client under test. It does not renew its session unless `options` says so. */
  async connect(options: ClientOptions = {}, otherOptions: ClientOptions = {}): Promise<Clients> {
    const shared = { sessionTimeoutMs: SESSION_TIMEOUT_MS, backoff: { maxMs: 1000 }, ...options };
    const observed = new ObservedClient(this.maxReplies);
    await observed.connect(this.server, { renewSession: false, ...shared });
    const other = await this.server.connect({
      ...shared,
      renewSession: true,
      logger: silentLogger,
      ...otherOptions,
    });
    this.#clients.push({ observed, idleTimers: observed.timers });
    return { observed, other };
  }

  /** Returns a new instance of the recipe with its context. */
  instance(clients: Clients, path = PATH, options: { acl?: ACL[] } = {}): Instance {
    return new Instance(this, clients, path, options);
  }

  /** Advances virtual time until `call` has settled, or for `limitMs`. */
  async settle(call: () => unknown, limitMs = STEP_LIMIT_MS): Promise<Outcome> {
    const outcome = new Outcome(call);
    await this.waitFor([outcome], limitMs);
    return outcome;
  }

  /** Advances virtual time until all outcomes have settled, or for `limitMs`. */
  async waitFor(outcomes: readonly Outcome[], limitMs: number): Promise<void> {
    await this.server.advanceUntil(
      new Promise<void>((resolve) => {
        const timer = this.server.clientOptions.clock.setTimer(limitMs, resolve);
        void Promise.all(outcomes.map(({ settled }) => settled)).then(() => {
          timer.cancel();
          resolve();
        });
      }),
    );
  }

  /** Like `settle`, but `call` must resolve. Returns its result. */
  async complete<T>(what: string, call: () => T | Promise<T>): Promise<T> {
    const outcome = await this.settle(call);
    outcome.assertResolved(what);
    return outcome.value as T;
  }

  /** Runs the typical use on a new instance, and disposes of the instance. */
  completeUse(clients: Clients, path = PATH, options: { acl?: ACL[] } = {}): Promise<void> {
    return this.complete("the typical use", () => this.instance(clients, path, options).useAndDispose());
  }

  /** Asserts the entry's effect after the given number of uses. */
  async assertEffect(clients: Clients, uses: number, path = PATH): Promise<void> {
    const instance = this.instance(clients, path);
    await this.complete(`the effect of ${uses} use(s)`, async () => {
      await this.entry.assertEffect?.(instance, uses);
      await instance.dispose();
    });
  }

  /** Asserts that no ephemeral nodes, timers or listeners remain once background work has finished. */
  async assertNothingLeft(): Promise<void> {
    await this.server.advance(RECOVERY_MS);
    assert.deepEqual(remainingEphemerals(this.server), [], "ephemeral nodes are left behind");
    assert.equal(getEventListeners(this.signal, "abort").length, 0, "abort listeners are left behind");
    for (const { observed, idleTimers } of this.#clients) {
      assert.ok(observed.timers <= idleTimers, `${observed.timers - idleTimers} timers are left behind`);
      assert.equal(observed.sessionListeners, 0, "session listeners are left behind");
    }
  }

  /** Asserts that neither the server nor a client has a watch. */
  async assertNoWatches(): Promise<void> {
    assert.deepEqual(this.server.leaks().watches, [], "watches are left behind on the server");
    // A client that reconnects sets all of its watches again.
    this.server.disconnect();
    await this.server.advance(RECOVERY_MS);
    assert.deepEqual(this.server.leaks().watches, [], "watches are left behind in the client");
  }

  assertNoFlood(): void {
    for (const { observed } of this.#clients) {
      assert.ok(observed.replies < this.maxReplies, `the client flooded the server with ${observed.replies} requests`);
    }
  }
}

function longLivedController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** One instance of a recipe, and everything that must be disposed of with it. */
export class Instance implements Context<unknown> {
  readonly zk: ZooKeeper;
  readonly other: ZooKeeper;
  readonly path: string;
  readonly server: TestServer;
  readonly recipe: unknown;
  /** The timeout in `wait`. */
  timeoutMs = STEP_LIMIT_MS;
  readonly #scenario: Scenario;
  readonly #options: { acl?: ACL[] };
  readonly #owned: AsyncDisposable[] = [];

  constructor(scenario: Scenario, { observed, other }: Clients, path: string, options: { acl?: ACL[] }) {
    this.#scenario = scenario;
    this.#options = options;
    this.zk = observed.zk;
    this.other = other;
    this.path = path;
    this.server = scenario.server;
    this.recipe = this.create();
  }

  get wait(): Context<unknown>["wait"] {
    return { signal: this.#scenario.signal, timeoutMs: this.timeoutMs };
  }

  // These are arrow functions, so that entries can destructure the context.

  readonly create = (options: object = {}, zk = this.zk): unknown =>
    this.own(this.#scenario.entry.create(zk, this.path, { ...this.#options, ...options }));

  readonly own = <Value>(value: Value): Value => {
    if (isDisposable(value)) this.#owned.push(value);
    else if (Array.isArray(value)) value.forEach(this.own);
    return value;
  };

  readonly nextNumber = (): number => this.#scenario.nextNumber();

  readonly until = async (condition: () => boolean): Promise<void> => {
    const { clock } = this.server.clientOptions;
    for (let waitedMs = 0; !condition(); waitedMs += POLL_MS) {
      assert.ok(waitedMs < STEP_LIMIT_MS, `this condition never became true: ${condition}`);
      await new Promise<void>((resolve) => clock.setTimer(POLL_MS, resolve));
    }
  };

  /** Runs the typical use, and disposes of the handles and other instances that it has left to the suite. */
  async use(): Promise<void> {
    const ownedBefore = this.#owned.length;
    await this.#scenario.entry.use(this.recipe, this);
    await this.#disposeFrom(ownedBefore);
  }

  async useAndDispose(): Promise<void> {
    await this.use();
    await this.dispose();
  }

  /** Disposes of the recipe and its handles, newest first. */
  dispose(): Promise<void> {
    return this.#disposeFrom(0);
  }

  async #disposeFrom(index: number): Promise<void> {
    for (const owned of this.#owned.splice(index).reverse()) await owned[Symbol.asyncDispose]();
  }
}

/** Runs one check on a new server. It also fails on an unhandled rejection, or if a client floods the server. */
export async function runCheck(entry: AnyEntry, check: Check): Promise<void> {
  const unhandled: unknown[] = [];
  const runnerListeners = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", (error) => unhandled.push(error));
  const settings = { extendedTypesEnabled: true };
  const server = await TestServer.start({ time: "virtual", settings });
  const scenario = new Scenario(entry, server);
  try {
    await server.seed({ [PARENT.slice(1)]: null });
    // A flood is the cause of any other failure, so its error takes precedence.
    await check.run(scenario).finally(() => scenario.assertNoFlood());
  } finally {
    await server.stop();
    await server.advance(0);
    process.removeAllListeners("unhandledRejection");
    for (const listener of runnerListeners) process.on("unhandledRejection", listener);
  }
  if (unhandled.length > 0) throw new Error(`unhandled rejection: ${unhandled[0]}`, { cause: unhandled[0] });
}
