/** Describes a recipe to the contract suite. See README.md in this folder. */
import type { ACL, ZooKeeper } from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";
import type { BusyContext } from "./sweep/busy-context.ts";

/** What an entry's functions can use. The suite advances virtual time while they run. */
export interface Context<Recipe> {
  /** The client under test, which suffers the faults. */
  readonly zk: ZooKeeper;
  /** A second client with the same credentials, which acts as another process. It renews its session. */
  readonly other: ZooKeeper;
  /** The recipe's path. Its parent exists, but the node itself does not exist at first. */
  readonly path: string;
  readonly server: TestServer;
  /** A long-lived signal and a long timeout. Pass them to the calls in `use`, so that their leaks are detected. */
  readonly wait: { readonly signal: AbortSignal; readonly timeoutMs: number };
  /** Creates another instance at the same path, on `zk` by default. The suite disposes of it. */
  create(options?: object, zk?: ZooKeeper): Recipe;
  /** Makes the suite dispose of a handle at the end of the check, and returns the handle. */
  own<Handle extends AsyncDisposable>(handle: Handle): Handle;
  /** Returns a number that no earlier call has returned, starting at 1. */
  nextNumber(): number;
  /** Polls in virtual time until `condition` holds. Rejects after two minutes. */
  until(condition: () => boolean): Promise<void>;
}

/** Calls one method. It must pass `options` on unchanged, merged with any required options. */
export type Call = (options: { signal?: AbortSignal; timeoutMs?: number }) => Promise<unknown>;

/**
 * Runs while the client is connected and returns the call under test. It must leave the recipe in a state in which the
 * call needs the server. The call may then succeed or keep waiting. The suite disposes of its result.
 */
export type Prepare<Recipe> = (recipe: Recipe, context: Context<Recipe>) => Call | Promise<Call>;

export interface Method<Recipe> {
  readonly kind: "request" | "cleanUp" | "loop";
  readonly prepare: Prepare<Recipe>;
}

/**
 * Passes `callback` to the recipe unchanged, and causes it to be called within five seconds. A loop must be given
 * `context.wait`, whose signal is aborted after that time.
 */
export type CallbackTrigger<Recipe> = (recipe: Recipe, callback: () => never, context: Context<Recipe>) => unknown;

/**
 * Keeps both clients busy with the recipe, as its page in docs/recipes shows, and registers its safety properties. It
 * returns once the activities have started. It must not wait for the client under test, or for time to pass.
 */
export type BusyTask<Recipe> = (context: BusyContext<Recipe>) => void | Promise<void>;

export interface Entry<Recipe> {
  /** The name of the exported class or function. A variant follows after a space, as in "Queue (kazoo)". */
  readonly name: string;
  /**
   * Constructs the recipe, with `options` spread over its required options. For a function, it returns an object that
   * holds the arguments.
   */
  create(zk: ZooKeeper, path: string, options: { acl?: ACL[] }): Recipe;
  /**
   * Every public asynchronous method, as "method" or, for a handle, "Class.method". A variant follows after a space, as
   * in "acquire (contended)".
   */
  readonly methods: Readonly<Record<string, Prepare<Recipe> | Method<Recipe>>>;
  /**
   * One typical, complete and short use, which asserts its results and releases its handles. It starts the recipe if
   * necessary, but does not close it. It must be repeatable, on the same instance and on a new one at the same path.
   */
  use(recipe: Recipe, context: Context<Recipe>): Promise<void>;
  /** Asserts the lasting effect of exactly `uses` uses, such as the value of a counter. */
  assertEffect?(context: Context<Recipe>, uses: number): void | Promise<void>;
  /** The tasks of the fault sweep, by name. There must be at least one. */
  readonly busy: Readonly<Record<string, BusyTask<Recipe>>>;
  /** The callbacks that may be asynchronous. */
  readonly callbacks?: Readonly<Record<string, CallbackTrigger<Recipe>>>;
  /** The callbacks whose result is used immediately, so that they cannot be asynchronous. */
  readonly synchronousCallbacks?: Readonly<Record<string, CallbackTrigger<Recipe>>>;
  /** Calls with invalid arguments that are specific to this recipe. Each must fail with a TypeError or RangeError. */
  readonly invalidCalls?: Readonly<Record<string, (recipe: Recipe, context: Context<Recipe>) => unknown>>;
  /** The reason why a check cannot apply, by the check's id. An id is the part of a test's title in brackets. */
  readonly notApplicable?: Readonly<Record<string, string>>;
}

/** An entry whose recipe type has been erased, so that entries fit in one table. */
export type AnyEntry = Entry<unknown>;

/** Infers the recipe's type from `create`, and erases it. */
export function defineEntry<Recipe>(entry: Entry<Recipe>): AnyEntry {
  return entry as AnyEntry;
}

/** Marks a method such as `close` or `release`, which may resolve without the server and continues in the background. */
export function cleanUp<Recipe>(prepare: Prepare<Recipe>): Method<Recipe> {
  return { kind: "cleanUp", prepare };
}

/** Marks an endless loop or an iterator, which ends normally when its signal is aborted. */
export function loop<Recipe>(prepare: Prepare<Recipe>): Method<Recipe> {
  return { kind: "loop", prepare };
}

/** Consumes an iterator, for use in a {@link loop}. */
export async function drain(values: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of values);
}

/** Returns an entry's methods by name. */
export function methodsOf({ methods }: AnyEntry): [string, Method<unknown>][] {
  return Object.entries(methods).map(([name, method]) => [
    name,
    typeof method === "function" ? { kind: "request", prepare: method } : method,
  ]);
}
