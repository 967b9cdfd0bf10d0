import { CreateMode, NodeExistsError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryOnConnectionLoss } from "@vivarium/client/internal";
import { nearestPredecessor } from "../core/acquire.ts";
import { NotHeldError } from "../core/errors.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import { LockInternals, type LockOptions } from "../core/lock-internals.ts";
import { digitsOf, type RecipeNames } from "../core/node-names.ts";
import type { OwnNode } from "../core/wait-queue.ts";
import { FairLock } from "./fair-lock.ts";

type Kind = "read" | "write";

const NAMES: RecipeNames<Kind> = {
  curator: { read: "__READ__", write: "__WRIT__" },
  kazoo: { read: "__rlock__", write: "__lock__" },
};

/**
 * A fair lock that is held by many readers or one writer. A reader waits for the writers ahead of it, and a writer
 * waits for all contenders ahead of it.
 *
 * A write lock can be downgraded atomically. Upgrading is not supported, because two upgrading readers would deadlock;
 * acquire `write` from the start if a write may be needed.
 *
 * Compatible with Curator's `InterProcessReadWriteLock` and, with `format: "kazoo"`, kazoo's `ReadLock` and
 * `WriteLock`.
 *
 * @example
 * const table = new ReadWriteLock(zk, "/locks/table");
 * await table.write.run((lock) => lock.guard((tx) => tx.setData("/table", "rows")));
 * await table.read.run(() => zk.getData("/table"));
 */
export class ReadWriteLock {
  /** The shared lock. */
  readonly read: FairLock<Kind>;
  /** The exclusive lock. */
  readonly write: FairLock<Kind>;
  readonly #internals: LockInternals<Kind>;

  /**
   * Sends no request.
   * @throws TypeError if the format is neither "curator" nor "kazoo"
   */
  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    this.#internals = new LockInternals(zk, path, NAMES, options);
    this.read = new FairLock(this.#internals, {
      kind: "read",
      rule: nearestPredecessor(({ kind }) => kind === "write"),
    });
    this.write = new FairLock(this.#internals, { kind: "write", rule: nearestPredecessor(() => true) });
  }

  /**
   * Atomically converts a write lock into a read lock, so that no other writer can acquire in between.
   * @param writer A handle of `write`, which this call releases.
   * @returns The handle of the read lock.
   * @throws NotHeldError if the write lock was lost
   * @throws TypeError if `writer` is not a handle of `write`, or other handles share its node
   */
  downgrade(writer: LockHandle): Promise<LockHandle> {
    return writer.exchange((ownNode) => this.#replace(ownNode));
  }

  /**
   * Replaces the writer's node with a reader's node that has the same sequence number. The fencing token stays the
   * writer's, because a new token would exceed those of the writers already waiting.
   */
  async #replace(writer: OwnNode): Promise<OwnNode> {
    const { queue, holder } = this.#internals;
    const { zk, names } = queue;
    const writerMember = names.parse(writer.name);
    if (writerMember?.kind !== "write") throw new TypeError(`${writer.path} is not a write lock of ${queue.path}`);
    const name = names.marker(zk.environment.random, writer.sessionId) + names.textOf("read") + digitsOf(writerMember);
    const path = `${queue.path}/${name}`;
    const options = { mode: CreateMode.EPHEMERAL, ...queue.acl };
    try {
      await retryOnConnectionLoss(() =>
        zk.multi().create(path, holder, options).delete(writer.path).commit(NO_TIMEOUT),
      );
    } catch (error) {
      if (error instanceof NoNodeError) throw new NotHeldError(writer.path, "deleted");
      // NodeExists means that the previous attempt succeeded but its response was lost.
      if (!(error instanceof NodeExistsError)) throw error;
    }
    return { ...writer, path, name, kind: "read" };
  }
}
