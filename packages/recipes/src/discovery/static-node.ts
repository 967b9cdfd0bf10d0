import { type CallOptions, RequestError, type Stat, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { Deadline, markMayHaveHappened, parentOf } from "@vivarium/client/internal";
import { linkedAbortController, untilAborted } from "../core/abort.ts";
import { RecipeError } from "../core/errors.ts";
import { Lifecycle } from "../core/lifecycle.ts";
import { aclOption, type ParentOptions, withParent } from "../core/parents.ts";
import type { NodeOwner, PersistentNodeOptions } from "../groups/persistent-node.ts";
import { readAfterSync, reconcile } from "../groups/reconcile.ts";

/** The node operations that a registration needs. */
export interface RegistrationNode {
  readonly path: string;
  readonly ended: Promise<void>;
  start(options: WaitOptions): Promise<unknown>;
  /** Must not be called while an earlier call is pending. */
  write(data: string, deadline: Deadline): Promise<void>;
  close(options: WaitOptions): Promise<void>;
}

/**
 * The node of a STATIC or PERMANENT service instance. It outlives the session and remains until it is deleted.
 *
 * Registering takes over an existing node. From then on the node is this registration's only while the last write to it
 * is, so that a late update or close does not affect a later registration with the same id.
 */
export class StaticNode implements RegistrationNode {
  readonly path: string;
  readonly ended: Promise<void>;
  readonly #zk: ZooKeeper;
  readonly #parents: ParentOptions;
  readonly #lifecycle: Lifecycle;
  /** Aborted when the registration is closed. */
  #stop: AbortSignal | undefined;
  /** The mzxid that the node has unless another client has written it. 0 if there was no node to take over. */
  #mzxid: number | undefined;
  /** The data of the latest write, until a response confirms it. */
  #unconfirmed: string | undefined;
  #isTakenOver = false;

  constructor(zk: ZooKeeper, path: string, data: string, { acl, onError }: PersistentNodeOptions, owner: NodeOwner) {
    this.#zk = zk;
    this.path = path;
    this.#parents = { root: owner.root, isContainer: true, acl };
    const source = { zk, recipe: owner.recipe, path, onError };
    this.#lifecycle = new Lifecycle(source, (stop, started) => this.#run(data, stop, started));
    this.ended = this.#lifecycle.ended;
  }

  start(options: WaitOptions): Promise<this> {
    return this.#lifecycle.start(options, this);
  }

  async write(data: string, callerDeadline: Deadline): Promise<void> {
    const zk = this.#zk;
    const assertOpen = (): Promise<void> => this.#lifecycle.until({}, "update", () => true);
    await assertOpen();
    const cancel = linkedAbortController([callerDeadline.signal, this.#stop]);
    const deadline = new Deadline(zk, { signal: cancel.signal }, { op: "update", path: this.path });
    try {
      if (await reconcile(zk, deadline, (limits) => this.#writeIfOwn(data, limits))) return;
    } catch (error) {
      await assertOpen();
      const cause: unknown = cancel.signal.aborted ? cancel.signal.reason : error;
      throw cause instanceof RequestError && this.#unconfirmed === data ? markMayHaveHappened(cause) : cause;
    } finally {
      deadline.stop();
      cancel.abort();
    }
    const remedy = "register the instance again to take it over";
    throw new RecipeError(this.path, `${this.path} was not updated, because another client has written it; ${remedy}`);
  }

  close(options: WaitOptions): Promise<void> {
    return this.#lifecycle.close(options);
  }

  async #run(data: string, stop: AbortSignal, started: () => void): Promise<void> {
    const zk = this.#zk;
    const context = { op: "register", path: this.path };
    const deadline = new Deadline(zk, { signal: stop }, context);
    this.#stop = stop;
    try {
      await reconcile(zk, deadline, (limits) => this.#writeIfOwn(data, limits));
      started();
      await untilAborted(stop);
    } catch (error) {
      if (!stop.aborted) throw error;
      // A cancelled registration deletes only a node that it has created.
      if (this.#mzxid === undefined || this.#isTakenOver) return;
    } finally {
      deadline.stop();
    }
    await reconcile(zk, new Deadline(zk, {}, context), async (limits) => {
      const stat = await this.#read(limits);
      if (stat !== null && stat.mzxid === this.#mzxid) await zk.delete(this.path, { version: stat.version, ...limits });
    });
  }

  /** Reads the node. If a write lost its response, it is recognized by its data. */
  async #read(limits: CallOptions): Promise<Stat | null> {
    const node = await readAfterSync(this.#zk, this.path, limits);
    if (this.#mzxid === undefined) {
      this.#mzxid = node?.stat.mzxid ?? 0;
      this.#isTakenOver = node !== null;
    }
    if (node !== null && this.#unconfirmed === (node.data?.toString() ?? "")) this.#mzxid = node.stat.mzxid;
    return node?.stat ?? null;
  }

  /** Creates or writes the node. Returns false if another client has written it since this registration did. */
  async #writeIfOwn(data: string, limits: CallOptions): Promise<boolean> {
    const zk = this.#zk;
    const stat = await this.#read(limits);
    if (stat !== null && stat.mzxid !== this.#mzxid) return false;
    const earlier = this.#unconfirmed;
    const create = async (): Promise<Stat> =>
      (await zk.create(this.path, data, { ...aclOption(this.#parents.acl), ...limits })).stat;
    try {
      this.#unconfirmed = data;
      const { mzxid } = await (stat === null
        ? withParent(zk, parentOf(this.path), this.#parents, create)
        : zk.setData(this.path, data, { version: stat.version, ...limits }));
      this.#mzxid = mzxid;
      this.#unconfirmed = undefined;
      return true;
    } catch (error) {
      if (!(error instanceof RequestError && error.mayHaveHappened)) this.#unconfirmed = earlier;
      throw error;
    }
  }
}
