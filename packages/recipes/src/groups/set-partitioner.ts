import { type ACL, childPath, SessionExpiredError, text, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { bindToCaller, copyAcl } from "@vivarium/client/internal";
import { ChildrenCache } from "../caches/index.ts";
import { isCancellation, linkedAbortController, pause, untilAborted } from "../core/abort.ts";
import { checkFunction, checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { type BackgroundOptions, type ErrorSource, reportError } from "../core/background-errors.ts";
import { awaitCleanUpBriefly } from "../core/clean-up.ts";
import { EvictedError, RecipeError } from "../core/errors.ts";
import { retryDelayMs } from "../core/retry-delay.ts";
import { runUntilStopped } from "../core/run-until-stopped.ts";
import { TaskRunner } from "../core/task-runner.ts";
import { type LockHandle, LockInternals, type LockMode, nearestPredecessor } from "../locking/index.ts";
import { ItemList, MAX_PUBLISHED_ITEMS } from "./assignment.ts";
import { checkNodeOptions } from "./node-options.ts";
import { PersistentNode } from "./persistent-node.ts";

/** Options for {@link SetPartitioner}. */
export interface SetPartitionerOptions extends BackgroundOptions {
  /** The name of this member, which must be unique and a valid node name. Default: a random name. */
  name?: string | undefined;
  /**
   * The ACL of the nodes that this client creates at and below the path. It must allow all members to create, read and
   * delete. Default: the client's `defaultACL`.
   */
  acl?: ACL[] | undefined;
}

const RECIPE = "SetPartitioner";
const EXAMPLE = 'new SetPartitioner(zk, "/shards", ["a", "b"], { name: "worker-1" })';
/** The lock of an item has the node names and the rule of a Mutex. */
const LOCK_NAMES = { curator: { lock: "lock-" } };
const EXCLUSIVE: LockMode<"lock"> = { kind: "lock", rule: nearestPredecessor(() => true) };

/**
 * Processes one item. `stop` is aborted when the item is reassigned, `lock` is lost, or `run` ends. A task that returns
 * earlier keeps the item until then.
 */
export type PartitionTask = (item: string, lock: LockHandle, stop: AbortSignal) => void | Promise<void>;

interface Task {
  readonly stop: AbortController;
  readonly done: Promise<void>;
}

/**
 * Distributes a set of items (such as shards or topics) among the live processes, so that each item has one worker at a
 * time. Similar to kazoo's `SetPartitioner`.
 *
 * Members may briefly disagree about the membership, so each item is also protected by a lock. A locked item does not
 * block the others, and a membership change interrupts only the items that move.
 *
 * The members may list different items, as during a deployment. Each item is assigned among the members that list it.
 *
 * ```text
 * <path>/members/<name>    one node per member, with the hashes of its items
 * <path>/locks/<item>      one Mutex per item
 * ```
 *
 * @example
 * const partitioner = new SetPartitioner(zk, "/shards", ["a", "b", "c"]);
 * await partitioner.run((item, lock, stop) => {
 *   console.log("assigned", item, "with fencing token", lock.token);
 *   stop.addEventListener("abort", () => console.log("revoked", item));
 * });
 */
export class SetPartitioner {
  /** The path under which members and locks are stored. */
  readonly path: string;
  /** The name of this member. */
  readonly name: string;
  readonly #source: ErrorSource;
  readonly #acl: ACL[] | undefined;
  readonly #memberPath: string;
  /** The path of each item's lock. */
  readonly #lockPaths = new Map<string, string>();
  readonly #items: ItemList;
  readonly #locks = new Map<string, LockHandle>();

  /**
   * Sends no request.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, items: Iterable<string>, options: SetPartitionerOptions = {}) {
    checkRecipeArguments(RECIPE, zk, path);
    checkNodeOptions(RECIPE, options, { name: true });
    const { name = Buffer.from(zk.environment.random.bytes(8)).toString("hex"), acl, onError } = options;
    if (typeof name !== "string") throw invalidArgument("name", name, "a string");
    if (typeof items !== "object" || typeof items?.[Symbol.iterator] !== "function") {
      throw invalidArgument("items", items, "an iterable of strings");
    }
    for (const item of items) {
      if (typeof item !== "string") throw invalidArgument("an item", item, "a string");
      this.#lockPaths.set(item, childPath(childPath(path, "locks"), encodeURIComponent(item)));
    }
    this.#items = new ItemList(this.#lockPaths.keys());
    this.path = path;
    this.name = name;
    this.#source = { zk, recipe: RECIPE, path, onError: bindToCaller(onError) };
    this.#acl = copyAcl(acl);
    this.#memberPath = childPath(childPath(path, "members"), name);
  }

  /** The items that this member currently holds, according to {@link LockHandle.isHeld}. Each read returns a new set. */
  get held(): ReadonlySet<string> {
    return new Set([...this.#locks].filter(([, lock]) => lock.isHeld).map(([item]) => item));
  }

  /**
   * Runs `work` for each item assigned to this member. When `signal` is aborted, it stops all tasks and resolves after
   * they have finished. `timeoutMs` has the same effect, but the call then rejects.
   *
   * An error of `work` affects only its item. It is passed to `onError`, unless it was caused by `stop` or by the loss
   * of the item's lock. The lock is released, and the task starts again after a backoff.
   * @throws SessionExpiredError if the session ends and is not renewed
   * @throws RequestTimeoutError, NoAuthError, MissingChrootError
   */
  async run(work: PartitionTask, options: WaitOptions = {}): Promise<void> {
    checkFunction("run: work", work);
    await runUntilStopped(this.#source.zk, options, { op: "run", path: this.path }, (stop) => this.#run(work, stop));
  }

  async #run(work: PartitionTask, stop: AbortSignal): Promise<void> {
    const source = this.#source;
    const { zk } = source;
    const shutdown = linkedAbortController([stop]);
    const { signal } = shutdown;
    const tasks = new Map<string, Task>();
    let failure: { error: unknown } | undefined;
    const fail = (error: unknown): void => {
      // The end of the session fails every task alike, so it is passed on only once.
      const isRepeated = error instanceof SessionExpiredError && failure?.error instanceof SessionExpiredError;
      failure ??= { error };
      if (error !== failure.error && !isRepeated) reportError(source, "another error occurred while stopping", error);
      shutdown.abort(error);
    };
    const { onError } = source;
    const owner = { recipe: RECIPE, root: this.path };
    const member = new PersistentNode(zk, this.#memberPath, this.#items.data, { acl: this.#acl, onError }, owner);
    const members = new ChildrenCache(zk, childPath(this.path, "members"), { codec: text, onError });
    const assignment = members.select(
      ({ entries }) => [this.#items.assignedTo(this.name, entries), this.#items.findMismatch(entries)] as const,
    );
    let hadMismatch = false;
    member.ended.catch(fail);
    try {
      await member.start({ signal });
      for await (const [items, otherMember] of assignment.values({ signal })) {
        if (otherMember !== undefined && !hadMismatch) this.#reportMismatch(otherMember);
        hadMismatch = otherMember !== undefined;
        const assigned = new Set(items);
        for (const [item, task] of tasks) if (!assigned.has(item)) task.stop.abort();
        for (const item of assigned) {
          if (tasks.get(item)?.stop.signal.aborted === false) continue;
          const taskStop = linkedAbortController([signal]);
          const before = tasks.get(item)?.done;
          const done = Promise.resolve(before).then(() => this.#workOn(item, work, taskStop.signal));
          tasks.set(item, { stop: taskStop, done: done.catch(fail) });
        }
      }
    } catch (error) {
      if (!isCancellation(error, signal, undefined)) fail(error);
    }
    shutdown.abort();
    await Promise.all([...tasks.values()].map(({ done }) => done));
    await awaitCleanUpBriefly(source, Promise.all([member.close(), members.close()])).catch(fail);
    if (failure !== undefined) throw failure.error;
  }

  #reportMismatch(otherMember: string): void {
    const problem = `member ${otherMember} lists other items than the ${this.#lockPaths.size} of this member`;
    const effect = `a list of more than ${MAX_PUBLISHED_ITEMS} items is not published, so the load can be very uneven`;
    const error = new RecipeError(this.path, `${problem}; ${effect} until all members pass the same items`);
    reportError(this.#source, "the members disagree", error);
  }

  /** Acquires the item's lock and runs `work`, again after each failure or loss of the lock, until `stop` is aborted. */
  async #workOn(item: string, work: PartitionTask, stop: AbortSignal): Promise<void> {
    const { zk, onError } = this.#source;
    const options = { recipe: RECIPE, root: this.path, holder: this.name, acl: this.#acl, onError };
    const mutex = new LockInternals(zk, this.#lockPaths.get(item) as string, LOCK_NAMES, options);
    const runner = new TaskRunner(this.#source);
    for (let evictions = 0; !stop.aborted;) {
      const lock = await mutex.enter(EXCLUSIVE, { signal: stop }).catch((error) => {
        // If the waiting node was deleted, the item is still assigned to this member.
        if (error instanceof EvictedError || isCancellation(error, stop, undefined)) return null;
        throw error;
      });
      evictions = lock === null ? evictions + 1 : 0;
      if (lock !== null) await this.#workWith(item, lock, work, runner, stop);
      else if (retryDelayMs(evictions) > 0) await pause(zk.environment.clock, retryDelayMs(evictions), stop);
      await runner.backOff(stop);
    }
  }

  async #workWith(
    item: string,
    lock: LockHandle,
    work: PartitionTask,
    runner: TaskRunner,
    taskStop: AbortSignal,
  ): Promise<void> {
    const stop = linkedAbortController([lock.signal, taskStop]);
    const { signal } = stop;
    this.#locks.set(item, lock);
    if (!signal.aborted) {
      const isStop = (error: unknown): boolean => isCancellation(error, signal, lock.path);
      const outcome = await runner.run(`the task of ${item} failed`, () => work(item, lock, signal), isStop);
      if (outcome.type === "returned") await untilAborted(signal);
    }
    this.#locks.delete(item);
    stop.abort();
    await lock.releaseBriefly();
  }
}

function invalidArgument(name: string, value: unknown, expected: string): TypeError {
  return new TypeError(`${RECIPE}: ${name} is ${describeValue(value)}; expected ${expected}, as in ${EXAMPLE}`);
}
