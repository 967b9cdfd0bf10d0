import type { ACL, WaitOptions, ZooKeeper } from "@vivarium/client";
import { acquireInQueue, type BlockingRule } from "./acquire.ts";
import { type Contender, contendersOf, DEFAULT_HOLDER } from "./contender.ts";
import type { LockHandle, LockHandleOptions } from "./lock-handle.ts";
import { type NodeNameFormat, NodeNames, type RecipeNames } from "./node-names.ts";
import { requestRevocation } from "./revocation.ts";
import { WaitQueue } from "./wait-queue.ts";

/** Options for locks, semaphores and elections. */
export interface LockOptions extends LockHandleOptions {
  /** The node naming scheme, which determines the library that the recipe interoperates with. Default "curator". */
  format?: NodeNameFormat | undefined;
  /** An identifier stored in this client's node for other clients to read. Default: the host name and process id. */
  holder?: string | undefined;
  /** The ACL of this client's nodes. It must allow the other contenders to read them. Default: the client's ACL. */
  acl?: ACL[] | undefined;
}

export interface LockMode<Kind extends string> {
  readonly kind: Kind;
  readonly rule: BlockingRule<Kind>;
}

/** Combines a wait queue with the user's options. Locks, semaphores and elections are built on it. */
export class LockInternals<Kind extends string> {
  readonly queue: WaitQueue<Kind>;
  readonly #options: LockOptions;

  /**
   * Sends no request.
   * @throws TypeError if the recipe does not support the format
   */
  constructor(zk: ZooKeeper, path: string, names: RecipeNames<Kind>, options: LockOptions & { parentData?: string }) {
    const { format, acl, parentData } = options;
    this.queue = new WaitQueue(zk, path, { names: new NodeNames(names, format), acl, parentData });
    this.#options = options;
  }

  /** The identifier stored in this client's nodes. */
  get holder(): string {
    return this.#options.holder ?? DEFAULT_HOLDER;
  }

  /**
   * Joins the queue and waits to acquire. If `waits` is false, returns null instead of waiting.
   * @throws The same errors as `acquireInQueue`.
   */
  enter({ kind, rule }: LockMode<Kind>, { signal, timeoutMs }: WaitOptions, waits = true): Promise<LockHandle | null> {
    const { stopAt } = this.#options;
    return acquireInQueue(this.queue, { kind, rule, data: this.holder, stopAt, signal, timeoutMs, waits });
  }

  /** Returns all holders and waiters in queue order. */
  contenders(): Promise<Contender<Kind>[]> {
    return contendersOf(this.queue);
  }

  /** Asks the first contender to release. Returns false if the queue is empty. */
  async revokeFirst(): Promise<boolean> {
    const [first] = await this.contenders();
    return first !== undefined && requestRevocation(this.queue.zk, first.path);
  }
}
