import { CreateMode, type Data, NoNodeError, UnimplementedError, type ZooKeeper } from "@vivarium/client";
import { isSessionReplaced, NO_TIMEOUT, retryIgnoringNoNode, retryOnConnectionLoss } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { createParent } from "../core/parents.ts";

/** Options for {@link TtlNode}. */
export interface TtlNodeOptions {
  /** How long the node remains after the last refresh, in milliseconds. At least 1. */
  ttlMs: number;
}

/**
 * TTL nodes are not enabled on the servers.
 *
 * @example
 * try {
 *   await new TtlNode(zk, "/jobs/last", "17", { ttlMs: 60_000 }).start();
 * } catch (error) {
 *   if (!(error instanceof TtlDisabledError)) throw error;
 *   console.error(error.message);
 * }
 */
export class TtlDisabledError extends RecipeError {
  /** Creates the error for the node at `path`. */
  constructor(path: string, options: ErrorOptions) {
    super(path, `${path} cannot have a time to live: set extendedTypesEnabled=true on all servers`, options);
  }
}

const TOUCHES_PER_TTL = 3;

/**
 * A node that is deleted a set time after its process stops refreshing it, so that it survives short outages.
 * Corresponds to Curator's `PersistentTtlNode`.
 *
 * ```text
 * <path>          a container node with the data
 * <path>/touch    a TTL node that is rewritten periodically, so that data watches on <path> do not fire
 * ```
 *
 * The servers need `extendedTypesEnabled=true`. By default they check for expired nodes once a minute.
 *
 * @example
 * const node = await new TtlNode(zk, "/jobs/last", "17", { ttlMs: 60_000 }).start();
 * node.stopRefreshing();
 */
export class TtlNode implements AsyncDisposable {
  /** The path of the node. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #data: Data;
  readonly #ttlMs: number;
  #timer: { cancel(): void } | undefined;
  #touching: Promise<void> | undefined;
  #isClosed = false;

  /**
   * Sends no request. `start` creates the node and its missing ancestors.
   * @throws RangeError if `ttlMs` is less than 1
   */
  constructor(zk: ZooKeeper, path: string, data: Data, { ttlMs }: TtlNodeOptions) {
    if (!(ttlMs >= 1)) throw new RangeError(`ttlMs is ${ttlMs}; it must be 1 or more`);
    this.#zk = zk;
    this.path = path;
    this.#data = data;
    this.#ttlMs = ttlMs;
  }

  /**
   * Creates the node if it is missing, and refreshes it until `stopRefreshing` or `close` is called.
   * @throws TtlDisabledError, NoAuthError
   */
  async start(): Promise<this> {
    if (this.#touching !== undefined || this.#timer !== undefined || this.#isClosed) return this;
    await this.#touchAndReschedule();
    return this;
  }

  async #touchAndReschedule(): Promise<void> {
    this.#timer = undefined;
    this.#touching = this.#touch();
    try {
      await this.#touching;
    } finally {
      this.#touching = undefined;
    }
    if (this.#isClosed) return;
    this.#timer = this.#zk.environment.clock.setTimer(
      this.#ttlMs / TOUCHES_PER_TTL,
      // If a refresh fails, the node expires after its TTL, as intended.
      () => void this.#touchAndReschedule().catch(() => undefined),
      { background: true },
    );
  }

  async #touch(): Promise<void> {
    const zk = this.#zk;
    const child = `${this.path}/touch`;
    while (!this.#isClosed) {
      try {
        if ((await retryIgnoringNoNode(() => zk.setData(child, null, NO_TIMEOUT))) !== null) return;
        await createParent(zk, this.path, { isContainer: true, data: this.#data });
        await this.#createChild(child);
      } catch (error) {
        if (!isSessionReplaced(zk, error)) throw error;
      }
    }
  }

  async #createChild(child: string): Promise<void> {
    const options = { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: this.#ttlMs, orSet: true, ...NO_TIMEOUT };
    try {
      await retryOnConnectionLoss(() => this.#zk.create(child, null, options));
    } catch (error) {
      if (error instanceof UnimplementedError) throw new TtlDisabledError(this.path, { cause: error });
      if (!(error instanceof NoNodeError)) throw error;
    }
  }

  /** Stops refreshing the node, so that it expires after its TTL. */
  stopRefreshing(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Stops refreshing the node and deletes it immediately. */
  async close(): Promise<void> {
    this.stopRefreshing();
    await this.#touching?.catch(() => undefined);
    await this.#zk.deleteSubtree(this.path, NO_TIMEOUT);
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
