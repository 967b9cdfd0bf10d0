import type { ACL, WaitOptions, ZooKeeper } from "@vivarium/client";
import { type Deadline, type OptionNames, withDeadline } from "@vivarium/client/internal";
import { checkAcl, checkFunction, checkRecipeArguments, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { acquireInQueue, type LockMode } from "./acquire.ts";
import { type Contender, contendersOf, DEFAULT_HOLDER } from "./contender.ts";
import type { LockHandle, LockHandleOptions } from "./lock-handle.ts";
import { type NodeNameFormat, NodeNames, type RecipeNames } from "./node-names.ts";
import { requestRevocation } from "./revocation.ts";
import { WaitQueue, type WaitQueueOptions } from "./wait-queue.ts";

/** Options for locks, semaphores and elections. */
export interface LockOptions extends LockHandleOptions, BackgroundOptions {
  /** The node naming scheme, which determines the library that the recipe interoperates with. Default "curator". */
  format?: NodeNameFormat | undefined;
  /** An identifier stored in this client's node for other clients to read. Default: the host name and process id. */
  holder?: string | undefined;
  /**
   * The ACL of the nodes that this client creates at and below the recipe's path. It must allow all contenders to read,
   * create and delete. Missing ancestors get the client's `defaultACL`. Default: the client's `defaultACL`.
   */
  acl?: ACL[] | undefined;
}

export const LOCK_OPTIONS: OptionNames<LockOptions> = {
  format: true,
  holder: true,
  acl: true,
  stopAt: true,
  onError: true,
};

/**
 * Checks the values of the options that recipes with a {@link LockHandle} share. Unknown names are not checked.
 * @throws TypeError
 */
export function checkLockOptions(recipe: string, { holder, acl, stopAt, onError }: Omit<LockOptions, "format">): void {
  if (holder !== undefined && typeof holder !== "string") {
    throw new TypeError(
      `${recipe}: holder is ${describeValue(holder)}; expected a string, as in { holder: "worker-1" }`,
    );
  }
  if (stopAt !== undefined && stopAt !== "suspended" && stopAt !== "loss") {
    throw new TypeError(`${recipe}: stopAt is ${describeValue(stopAt)}; expected "suspended" or "loss"`);
  }
  if (onError !== undefined) checkFunction(`${recipe}: onError`, onError);
  checkAcl(recipe, acl);
}

type InternalOptions = LockOptions & Pick<WaitQueueOptions<string>, "recipe" | "root" | "parentData" | "label">;

/** Combines a wait queue with the user's options. Locks, semaphores and elections are built on it. */
export class LockInternals<Kind extends string> {
  readonly queue: WaitQueue<Kind>;
  /** The identifier stored in this client's nodes. */
  readonly holder: string;
  readonly stopAt: LockOptions["stopAt"];

  /**
   * Sends no request.
   * @throws TypeError for an invalid client, path or option value, or a format that the recipe does not support
   */
  constructor(zk: ZooKeeper, path: string, names: RecipeNames<Kind>, options: InternalOptions) {
    const { recipe = "Lock", format, holder = DEFAULT_HOLDER, stopAt } = options;
    checkRecipeArguments(recipe, zk, path);
    checkLockOptions(recipe, options);
    this.queue = new WaitQueue(zk, path, { ...options, names: new NodeNames(names, format) });
    this.holder = holder;
    this.stopAt = stopAt;
  }

  /**
   * Joins the queue and waits to acquire. If `waits` is false, returns null instead of waiting.
   * @throws The same errors as `acquireInQueue`.
   */
  acquire(mode: LockMode<Kind>, deadline: Deadline, waits = true): Promise<LockHandle | null> {
    return acquireInQueue(this.queue, { ...mode, data: this.holder, stopAt: this.stopAt, waits }, deadline);
  }

  /** Calls `acquire` with a new deadline. `op` is the public method's name. */
  enter(mode: LockMode<Kind>, options: WaitOptions, op = "acquire"): Promise<LockHandle | null> {
    return this.#withDeadline(op, options, (deadline) => this.acquire(mode, deadline));
  }

  /** Returns all holders and waiters in queue order. */
  contenders(options: WaitOptions = {}, op = "contenders"): Promise<Contender<Kind>[]> {
    return this.#withDeadline(op, options, (deadline) => contendersOf(this.queue, deadline));
  }

  /** Asks the first contender to release. Returns false if the queue is empty. */
  revokeFirst(options: WaitOptions = {}, op = "revoke"): Promise<boolean> {
    return this.#withDeadline(op, options, async (deadline) => {
      const [first] = await contendersOf(this.queue, deadline);
      return first !== undefined && requestRevocation(this.queue.zk, first.path, deadline);
    });
  }

  #withDeadline<T>(op: string, options: WaitOptions, work: (deadline: Deadline) => Promise<T>): Promise<T> {
    return withDeadline(this.queue.zk, options, { op, path: this.queue.path }, work);
  }
}
