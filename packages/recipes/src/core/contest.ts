import type { ACL, WaitOptions, ZooKeeper } from "@vivarium/client";
import type { Handle, HandleOptions } from "./handle.ts";
import { type Contender, contendersOf, DEFAULT_HOLDER } from "./holder.ts";
import { Line } from "./line.ts";
import { type Format, NodeNames, type RecipeNames } from "./node-names.ts";
import { askToRelease } from "./revocation.ts";
import { type Rule, takeTurn } from "./turn.ts";

/** Options for locks, semaphores and elections. */
export interface ContestOptions extends HandleOptions {
  /** The node naming scheme, which determines the library that the recipe interoperates with. Default "curator". */
  format?: Format | undefined;
  /** An identifier stored in this client's node for other clients to read. Default: the host name and process id. */
  holder?: string | undefined;
  /** The ACL of this client's nodes. It must allow the other contenders to read them. Default: the client's ACL. */
  acl?: ACL[] | undefined;
}

export interface Entry<Kind extends string> {
  readonly kind: Kind;
  readonly rule: Rule<Kind>;
}

/** Combines a wait queue with the user's options. Locks, semaphores and elections are built on it. */
export class Contest<Kind extends string> {
  readonly queue: Line<Kind>;
  readonly #options: ContestOptions;

  /** @throws TypeError if the recipe does not support the format */
  constructor(zk: ZooKeeper, path: string, names: RecipeNames<Kind>, options: ContestOptions & { note?: string }) {
    const { format, acl, note } = options;
    this.queue = new Line(zk, path, { names: new NodeNames(names, format), acl, note });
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
  enter({ kind, rule }: Entry<Kind>, { signal, timeoutMs }: WaitOptions, waits = true): Promise<Handle | null> {
    const { stopAt } = this.#options;
    return takeTurn(this.queue, { kind, rule, data: this.holder, stopAt, signal, timeoutMs, waits });
  }

  /** Returns all holders and waiters in queue order. */
  contenders(): Promise<Contender<Kind>[]> {
    return contendersOf(this.queue);
  }

  /** Asks the first contender to release. Returns false if the queue is empty. */
  async askFirst(): Promise<boolean> {
    const [first] = await this.contenders();
    return first !== undefined && askToRelease(this.queue.zk, first.path);
  }
}
