import {
  type ACL,
  BadVersionError,
  CreateMode,
  type Data,
  NodeExistsError,
  NoNodeError,
  type Stat,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import {
  Deadline,
  isClientTerminated,
  isSessionReplaced,
  NO_TIMEOUT,
  retryIgnoring,
  retryOnConnectionLoss,
} from "@vivarium/client/internal";
import { isDeleteDenied } from "../core/errors.ts";
import { createParent, parentOf } from "../core/parents.ts";
import { WatchingReader } from "../core/until.ts";

/** Options for {@link PersistentNode}. */
export interface PersistentNodeOptions {
  /** The ACL of the node. Default: the client's ACL. */
  acl?: ACL[] | undefined;
}

/** The minimum interval between creations, in case another client keeps deleting the node. */
const RECREATE_INTERVAL_MS = 1000;
const CONFLICT_ERRORS = [NoNodeError, BadVersionError];

/**
 * An ephemeral node that is re-created after session renewal or deletion, until it is closed. Corresponds to Curator's
 * `PersistentNode`.
 *
 * A node left by this client's previous session is replaced. If another session owns the path, this waits until that
 * node is gone.
 *
 * One sequential loop performs all writes. Old data therefore cannot overwrite new data (CURATOR-181), and no request
 * in flight can re-create the node after `close` (CURATOR-164).
 *
 * @example
 * const node = await new PersistentNode(zk, "/workers/w1", "starting").ready();
 * await node.set("running");
 * await node.close();
 */
export class PersistentNode implements AsyncDisposable {
  /** The path of the node. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #acl: { acl?: ACL[] };
  #data: Data;
  /**
   * The revision of the latest data, incremented by each `set`. #writtenRevision is the revision that the node
   * contains.
   */
  #desiredRevision = 1;
  #writtenRevision = 0;
  /** The czxid of the node while this session owns it, otherwise 0. */
  #token = 0;
  #createdAtMs = Number.NEGATIVE_INFINITY;
  readonly #sessions = new Set<bigint>();
  #isClosing = false;
  #running: Promise<void> | undefined;
  #isAwake = false;
  #wake: () => void = () => undefined;
  #settled: (() => void)[] = [];

  /** Sends no request. `start` or `ready` creates the node and its missing ancestors. */
  constructor(zk: ZooKeeper, path: string, data: Data = null, { acl }: PersistentNodeOptions = {}) {
    this.#zk = zk;
    this.path = path;
    this.#data = data;
    this.#acl = acl === undefined ? {} : { acl };
  }

  /** True while the client is connected and the node is known to exist in its session. */
  get exists(): boolean {
    return this.#token > 0 && this.#zk.state === "connected" && !this.#isClosing;
  }

  /** Starts creating and maintaining the node in the background. Does nothing if it has already started. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = this.#run().finally(() => this.#notifySettled());
    this.#running.catch(() => undefined);
  }

  /** Settles when the node is no longer maintained. Resolves after `close`, and rejects on an unrecoverable error. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  /**
   * Starts, and waits until the node exists with the latest data. If another session owns the path, such as that of a
   * previous process, this includes waiting for its node to disappear.
   * @throws AbortError, RequestTimeoutError, or the error that `ended` rejects with (NoAuthError, SessionExpiredError)
   */
  async ready(options: WaitOptions = {}): Promise<this> {
    this.start();
    const deadline = new Deadline(this.#zk, options, { op: "ready", path: this.path });
    const revision = this.#desiredRevision;
    const closed = this.ended.then(() => {
      throw new Error(`${this.path} is no longer maintained: the PersistentNode was closed`);
    });
    closed.catch(() => undefined);
    try {
      while (this.#writtenRevision < revision || this.#token === 0) {
        const settled = new Promise<void>((resolve) => this.#settled.push(resolve));
        await deadline.wait(Promise.race([closed, settled]));
      }
      return this;
    } finally {
      deadline.stop();
    }
  }

  /** Like `ready`, but closes the node if the wait fails. */
  async readyOrClosed(options?: WaitOptions): Promise<this> {
    try {
      return await this.ready(options);
    } catch (error) {
      this.close().catch(() => undefined);
      throw error;
    }
  }

  /** Sets the node's data, also for later sessions. Resolves and rejects like `ready`. */
  async set(data: Data, options?: WaitOptions): Promise<void> {
    this.#data = data;
    this.#desiredRevision++;
    this.#wakeUp();
    await this.ready(options);
  }

  /**
   * Stops maintaining the node, deletes it, and resolves once it is gone.
   * @throws NoAuthError if the parent's ACL denies the delete
   */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#wakeUp();
    await this.#running?.catch((error) => {
      if (isDeleteDenied(error)) throw error;
    });
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #wakeUp(): void {
    this.#isAwake = true;
    this.#wake();
  }

  #notifySettled(): void {
    for (const notify of this.#settled.splice(0)) notify();
  }

  async #run(): Promise<void> {
    const zk = this.#zk;
    const stop = zk.onSessionEvent((event) => {
      if (event.type !== "connected" || !event.resumed) this.#wakeUp();
    });
    const reader = new WatchingReader(zk, () => this.#wakeUp());
    try {
      while (!this.#isClosing) {
        this.#isAwake = false;
        try {
          if (await this.#step(reader)) await this.#waitForEvent();
        } catch (error) {
          if (!isSessionReplaced(zk, error)) throw error;
        }
      }
    } finally {
      this.#token = 0;
      stop();
      reader.dispose();
      if (!isClientTerminated(zk)) await this.#remove();
    }
  }

  async #waitForEvent(waitMs = Number.POSITIVE_INFINITY): Promise<void> {
    if (this.#isAwake) return;
    await new Promise<void>((resolve) => {
      const { clock } = this.#zk.environment;
      const timer = waitMs < Number.POSITIVE_INFINITY ? clock.setTimer(waitMs, resolve) : undefined;
      this.#wake = () => {
        timer?.cancel();
        resolve();
      };
    });
  }

  /** Takes one step towards the desired state. Returns true if there is nothing to do until the next event. */
  async #step(reader: WatchingReader): Promise<boolean> {
    const node = await reader.data(this.path);
    if (node === null) {
      this.#token = 0;
      await this.#create();
      return false;
    }
    const { ephemeralOwner, version, czxid } = node.stat;
    if (ephemeralOwner !== this.#zk.session.id) {
      this.#token = 0;
      if (!this.#sessions.has(ephemeralOwner)) return true;
      await this.#deleteOld(node.stat);
      return false;
    }
    if (this.#writtenRevision < this.#desiredRevision) {
      const revision = this.#desiredRevision;
      const data = this.#data;
      await retryIgnoring(CONFLICT_ERRORS, () => this.#zk.setData(this.path, data, { version, ...NO_TIMEOUT }));
      this.#writtenRevision = revision;
      return false;
    }
    this.#token = czxid;
    this.#notifySettled();
    return true;
  }

  async #create(): Promise<void> {
    const zk = this.#zk;
    const { clock } = zk.environment;
    const delayMs = this.#createdAtMs + RECREATE_INTERVAL_MS - clock.monotonicMs();
    if (delayMs > 0 && this.#sessions.has(zk.session.id)) {
      this.#isAwake = false;
      await this.#waitForEvent(delayMs);
      if (this.#isClosing || clock.monotonicMs() < this.#createdAtMs + RECREATE_INTERVAL_MS) return;
    }
    const revision = this.#desiredRevision;
    const options = { mode: CreateMode.EPHEMERAL, ...this.#acl, ...NO_TIMEOUT };
    if (zk.session.id !== 0n) this.#sessions.add(zk.session.id);
    // If the response is lost, the node found later may have older data, so it must be written again.
    this.#writtenRevision = 0;
    try {
      const { stat } = await retryOnConnectionLoss(() => zk.create(this.path, this.#data, options));
      this.#sessions.add(stat.ephemeralOwner);
      this.#createdAtMs = clock.monotonicMs();
      this.#writtenRevision = revision;
    } catch (error) {
      if (error instanceof NoNodeError) await createParent(zk, parentOf(this.path), { isContainer: true });
      else if (!(error instanceof NodeExistsError)) throw error;
    }
  }

  /**
   * Deletes the node if it still has this version. A conflicting change or deletion is ignored, because the caller
   * reads the node again.
   */
  async #deleteOld({ version }: Stat): Promise<void> {
    await retryIgnoring(CONFLICT_ERRORS, () => this.#zk.delete(this.path, { version, ...NO_TIMEOUT }));
  }

  /** Deletes the node if one of this client's sessions owns it. */
  async #remove(): Promise<void> {
    for (;;) {
      try {
        const stat = await retryOnConnectionLoss(() => this.#zk.exists(this.path, NO_TIMEOUT));
        if (stat === null || !this.#sessions.has(stat.ephemeralOwner)) return;
        await this.#deleteOld(stat);
      } catch (error) {
        if (isDeleteDenied(error)) throw error;
        if (!isSessionReplaced(this.#zk, error)) return;
      }
    }
  }
}
