/**
 * An ephemeral node that is there as long as this process wants it to be: made again in the next session, and when somebody
 * deletes it.
 *
 *   look ─ ours, as wanted ─► wait for news ─► look …
 *     ├── missing ──────────► make it
 *     ├── of our last session ► delete it, so that it does not vanish later
 *     └── somebody else's ──► wait until it is gone
 *
 * One loop does all this, one step after the other. So nothing that is old can overwrite what is new (CURATOR-181), and when it
 * is over nothing is on its way that could bring the node back (CURATOR-164).
 */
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
import { FOREVER, isOver, isReplaced, Patience, persist, persistUnless } from "@vivarium/client/internal";
import { makeContainer } from "../core/container.ts";
import { isStuck } from "../core/errors.ts";
import { Look } from "../core/until.ts";

export interface PersistentNodeOptions {
  /** Of the node. Default: the client's. */
  acl?: ACL[] | undefined;
}

/** Somebody deletes it again and again: it is made once in so many milliseconds. */
const REST_MS = 1000;
const OVERTAKEN = [NoNodeError, BadVersionError];

export class PersistentNode implements AsyncDisposable {
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #acl: { acl?: ACL[] };
  #data: Data;
  /** Counts the calls of `set`; #written is the last one that is in the node. */
  #wanted = 1;
  #written = 0;
  /** Zxid of the node while it is there and ours. */
  #token = 0;
  #madeAtMs = Number.NEGATIVE_INFINITY;
  readonly #sessions = new Set<bigint>();
  #isClosing = false;
  #running: Promise<void> | undefined;
  #isAwake = false;
  #wake: () => void = () => undefined;
  #settled: (() => void)[] = [];

  /** Does nothing yet: `start` or `ready` makes the node, and what is missing above it. */
  constructor(zk: ZooKeeper, path: string, data: Data = null, { acl }: PersistentNodeOptions = {}) {
    this.#zk = zk;
    this.path = path;
    this.#data = data;
    this.#acl = acl === undefined ? {} : { acl };
  }

  /** True while the node is there, as far as is known. */
  get isThere(): boolean {
    return this.#token > 0 && this.#zk.state === "connected" && !this.#isClosing;
  }

  /** Makes the node, and keeps it from now on. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = this.#run().finally(() => this.#tellSettled());
    this.#running.catch(() => undefined);
  }

  /** Settles when nobody keeps the node any more: after `close`, or rejected with what makes it impossible. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  /**
   * Starts, and resolves when the node is there with the data that was last given to it. If another session has a node there, a
   * process before this one perhaps, that is when it is gone.
   * @throws AbortError, RequestTimeoutError; the error of `ended`: NoAuthError, SessionExpiredError
   */
  async ready(options: WaitOptions = {}): Promise<this> {
    this.start();
    const patience = new Patience(this.#zk, options, { op: "ready", path: this.path });
    const wanted = this.#wanted;
    const over = this.ended.then(() => {
      throw new Error(`nobody keeps ${this.path} any more: it was closed`);
    });
    over.catch(() => undefined);
    try {
      while (this.#written < wanted || this.#token === 0) {
        const settled = new Promise<void>((resolve) => this.#settled.push(resolve));
        await patience.wait(Promise.race([over, settled]));
      }
      return this;
    } finally {
      patience.stop();
    }
  }

  /** As `ready`; but who loses patience does not want the node any more. */
  async readyOrClosed(options?: WaitOptions): Promise<this> {
    try {
      return await this.ready(options);
    } catch (error) {
      this.close().catch(() => undefined);
      throw error;
    }
  }

  /** Gives the node other data, now and in all sessions to come. Resolves and rejects as `ready`. */
  async set(data: Data, options?: WaitOptions): Promise<void> {
    this.#data = data;
    this.#wanted++;
    this.#wakeUp();
    await this.ready(options);
  }

  /** Deletes the node, and resolves when it is gone for certain. @throws NoAuthError when its parent's ACL forbids that */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#wakeUp();
    await this.#running?.catch((error) => {
      if (isStuck(error)) throw error;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #wakeUp(): void {
    this.#isAwake = true;
    this.#wake();
  }

  #tellSettled(): void {
    for (const tell of this.#settled.splice(0)) tell();
  }

  async #run(): Promise<void> {
    const zk = this.#zk;
    const stop = zk.onSessionEvent((event) => {
      if (event.type !== "connected" || !event.resumed) this.#wakeUp();
    });
    const look = new Look(zk, () => this.#wakeUp());
    try {
      while (!this.#isClosing) {
        this.#isAwake = false;
        try {
          if (await this.#step(look)) await this.#news();
        } catch (error) {
          if (!isReplaced(zk, error)) throw error;
        }
      }
    } finally {
      this.#token = 0;
      stop();
      look.forget();
      if (!isOver(zk)) await this.#remove();
    }
  }

  async #news(waitMs = Number.POSITIVE_INFINITY): Promise<void> {
    if (this.#isAwake) return;
    await new Promise<void>((resolve) => {
      const { clock } = this.#zk.ports;
      const timer = waitMs < Number.POSITIVE_INFINITY ? clock.setTimer(waitMs, resolve) : undefined;
      this.#wake = () => {
        timer?.cancel();
        resolve();
      };
    });
  }

  /** One step towards the node as it should be; true when there is nothing to do before there is news. */
  async #step(look: Look): Promise<boolean> {
    const found = await look.data(this.path);
    if (found === null) {
      this.#token = 0;
      await this.#make();
      return false;
    }
    const { ephemeralOwner, version, czxid } = found.stat;
    if (ephemeralOwner !== this.#zk.session.id) {
      this.#token = 0;
      if (!this.#sessions.has(ephemeralOwner)) return true;
      await this.#deleteOld(found.stat);
      return false;
    }
    if (this.#written < this.#wanted) {
      const wanted = this.#wanted;
      const data = this.#data;
      await persistUnless(OVERTAKEN, () => this.#zk.setData(this.path, data, { version, ...FOREVER }));
      this.#written = wanted;
      return false;
    }
    this.#token = czxid;
    this.#tellSettled();
    return true;
  }

  async #make(): Promise<void> {
    const zk = this.#zk;
    const { clock } = zk.ports;
    const restMs = this.#madeAtMs + REST_MS - clock.monotonicMs();
    if (restMs > 0 && this.#sessions.has(zk.session.id)) {
      this.#isAwake = false;
      await this.#news(restMs);
      if (this.#isClosing || clock.monotonicMs() < this.#madeAtMs + REST_MS) return;
    }
    const wanted = this.#wanted;
    const options = { mode: CreateMode.EPHEMERAL, ...this.#acl, ...FOREVER };
    if (zk.session.id !== 0n) this.#sessions.add(zk.session.id);
    // Also if the answer is lost and the node is found later, it has this data or older.
    this.#written = 0;
    try {
      const { stat } = await persist(() => zk.create(this.path, this.#data, options));
      this.#sessions.add(stat.ephemeralOwner);
      this.#madeAtMs = clock.monotonicMs();
      this.#written = wanted;
    } catch (error) {
      if (error instanceof NoNodeError) await makeContainer(zk, this.path.slice(0, this.path.lastIndexOf("/")));
      else if (!(error instanceof NodeExistsError)) throw error;
    }
  }

  /** Refused when somebody has changed or deleted it: the next step sees that. */
  async #deleteOld({ version }: Stat): Promise<void> {
    await persistUnless(OVERTAKEN, () => this.#zk.delete(this.path, { version, ...FOREVER }));
  }

  /** Only what is ours, of whatever session. */
  async #remove(): Promise<void> {
    for (;;) {
      try {
        const stat = await persist(() => this.#zk.exists(this.path, FOREVER));
        if (stat === null || !this.#sessions.has(stat.ephemeralOwner)) return;
        await this.#deleteOld(stat);
      } catch (error) {
        if (isStuck(error)) throw error;
        if (!isReplaced(this.#zk, error)) return;
      }
    }
  }
}
