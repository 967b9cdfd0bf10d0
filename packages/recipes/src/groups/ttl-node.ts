/**
 * A node that outlives its process by a while, and then goes: for what must not vanish with a short interruption.
 *
 *   <path>          a container, with the data
 *   <path>/touch    a TTL node that is written again and again, so that watches on <path> are left in peace
 *
 * As Curator's PersistentTtlNode. Servers need `extendedTypesEnabled`, and look for nodes to delete once a minute.
 */
import { CreateMode, type Data, NoNodeError, UnimplementedError, type ZooKeeper } from "@vivarium/client";
import { FOREVER, isReplaced, persist, persistIfThere } from "@vivarium/client/internal";
import { makeContainer } from "../core/container.ts";
import { RecipeError } from "../core/errors.ts";

export interface TtlNodeOptions {
  /** For how long the node stays when nobody keeps it any more. Milliseconds. */
  ttlMs: number;
}

/** The servers make no TTL nodes. */
export class NoTtlError extends RecipeError {
  constructor(path: string, options: ErrorOptions) {
    super(path, `${path} cannot have a time to live: set extendedTypesEnabled=true on all servers`, options);
  }
}

const TOUCHES_PER_TTL = 3;

export class TtlNode implements AsyncDisposable {
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #data: Data;
  readonly #ttlMs: number;
  #timer: { cancel(): void } | undefined;
  #touching: Promise<void> | undefined;
  #isClosed = false;

  /** Does nothing yet: `keep` makes the node, and what is missing above it. */
  constructor(zk: ZooKeeper, path: string, data: Data, { ttlMs }: TtlNodeOptions) {
    if (!(ttlMs >= 1)) throw new RangeError(`ttlMs is ${ttlMs}; it must be 1 or more`);
    this.#zk = zk;
    this.path = path;
    this.#data = data;
    this.#ttlMs = ttlMs;
  }

  /** Makes the node if it is missing, and keeps it until `leave` or `close`. @throws NoTtlError, NoAuthError */
  async keep(): Promise<this> {
    if (this.#touching !== undefined || this.#timer !== undefined || this.#isClosed) return this;
    await this.#touchAndGoOn();
    return this;
  }

  async #touchAndGoOn(): Promise<void> {
    this.#timer = undefined;
    this.#touching = this.#touch();
    try {
      await this.#touching;
    } finally {
      this.#touching = undefined;
    }
    if (this.#isClosed) return;
    this.#timer = this.#zk.ports.clock.setTimer(
      this.#ttlMs / TOUCHES_PER_TTL,
      // What cannot be written any more goes in its time, which is what it is for.
      () => void this.#touchAndGoOn().catch(() => undefined),
      { background: true },
    );
  }

  async #touch(): Promise<void> {
    const zk = this.#zk;
    const child = `${this.path}/touch`;
    while (!this.#isClosed) {
      try {
        if ((await persistIfThere(() => zk.setData(child, null, FOREVER))) !== null) return;
        await makeContainer(zk, this.path, this.#data);
        await this.#makeChild(child);
      } catch (error) {
        if (!isReplaced(zk, error)) throw error;
      }
    }
  }

  async #makeChild(child: string): Promise<void> {
    const options = { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: this.#ttlMs, orSet: true, ...FOREVER };
    try {
      await persist(() => this.#zk.create(child, null, options));
    } catch (error) {
      if (error instanceof UnimplementedError) throw new NoTtlError(this.path, { cause: error });
      if (!(error instanceof NoNodeError)) throw error;
    }
  }

  /** Keeps it no longer: it goes when its time is over. */
  leave(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Deletes it now. */
  async close(): Promise<void> {
    this.leave();
    await this.#touching?.catch(() => undefined);
    await this.#zk.deleteSubtree(this.path, FOREVER);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
