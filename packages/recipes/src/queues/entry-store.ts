import { type ACL, CreateMode, type Data, type DataCodec, NodeExistsError, type ZooKeeper } from "@vivarium/client";
import { isSessionReplaced, NO_TIMEOUT, retryIgnoringNoNode } from "@vivarium/client/internal";
import { encodeFor } from "../core/codec.ts";
import { DEFAULT_HOLDER } from "../core/contender.ts";
import { ForeignNodeError } from "../core/errors.ts";
import { Journal } from "../core/journal.ts";
import { LockHandle, type LockHandleOptions } from "../core/lock-handle.ts";
import { NodeNames } from "../core/node-names.ts";
import { withParent } from "../core/parents.ts";
import { WaitQueue } from "../core/wait-queue.ts";
import { unwrap, wrap } from "./entry-body.ts";
import { type Entry, type EntryNames, parseEntry, type QueueFormat } from "./entry-names.ts";
import { QueueItem } from "./queue-item.ts";

/** Options for how a queue stores its entries and locks. */
export interface StoreOptions<T> extends LockHandleOptions {
  /** Encodes the values: the client's `text`, `json()` or `schema(…)`, or a custom codec. */
  codec: DataCodec<T>;
  /** The node layout, which determines the library that the queue interoperates with. Default "curator". */
  format?: QueueFormat | undefined;
  /** The parent of the lock nodes, as Curator's `lockPath`. Default: the queue's path followed by "-locks". */
  lockPath?: string | undefined;
  /** An identifier stored in this client's locks for other clients to read. Default: the host name and process id. */
  holder?: string | undefined;
  /** The ACL of the entries and locks that this client creates. Default: the client's ACL. */
  acl?: ACL[] | undefined;
  /** The parent of the marker nodes that make writes exactly-once. Default: the parent of the queue's path. */
  journalPath?: string | undefined;
}

export interface NewEntry {
  readonly body: Data;
  readonly rank: number;
  readonly id?: string | undefined;
}

const LOCKS = new NodeNames({ curator: { entry: "" } });

/**
 * Manages the nodes of a queue: the entries, and an ephemeral lock for each taken entry.
 *
 * ```text
 * /queues/mail            /queues/mail-locks
 *   queue-0000000007        queue-0000000007    owned by the consumer
 *   queue-0000000008
 * ```
 *
 * Invariants: an entry is added exactly once, even if the response is lost. An entry and its lock are deleted in one
 * transaction (see QueueItem). When a consumer's session ends, its lock disappears and the entry is available again.
 */
export class EntryStore<T> {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly locksPath: string;
  readonly #names: EntryNames;
  readonly #options: StoreOptions<T>;
  readonly #journal: Journal;
  readonly #locks: WaitQueue;
  readonly #acl: { acl?: ACL[] };

  constructor(zk: ZooKeeper, path: string, names: EntryNames, options: StoreOptions<T>) {
    const { format = "curator", lockPath, acl } = options;
    const isKazoo = format === "kazoo";
    this.zk = zk;
    this.path = isKazoo ? `${path}/entries` : path;
    this.locksPath = isKazoo ? `${path}/taken` : (lockPath ?? `${path}-locks`);
    this.#journal = Journal.forRecipe({ zk, recipe: "Queue", path }, options, this.locksPath);
    this.#names = names;
    this.#options = options;
    this.#locks = new WaitQueue(zk, this.locksPath, { names: LOCKS });
    this.#acl = acl === undefined ? {} : { acl };
  }

  get #isWrapped(): boolean {
    return (this.#options.format ?? "curator") === "curator";
  }

  /**
   * Encodes a value as the data of an entry node.
   * @throws CodecError
   */
  bodyOf(value: T): Data {
    const data = encodeFor(this.path, this.#options.codec, value);
    return this.#isWrapped ? wrap(data) : data;
  }

  /** Adds the entries atomically, in order, and exactly once. */
  async put(entries: readonly NewEntry[]): Promise<void> {
    const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL, ...this.#acl };
    await withParent(this.zk, this.path, {}, () =>
      this.#journal.commit((tx) => {
        for (const { body, ...entry } of entries) tx.create(this.#pathPrefix(entry), body, options);
        return tx;
      }),
    );
  }

  /** Returns the path of a new entry without its sequence number. */
  #pathPrefix(entry: { rank: number; id?: string | undefined }): string {
    return `${this.path}/${this.#names.prefix(entry)}`;
  }

  /**
   * Parses the names of the queue's children.
   * @throws ForeignNodeError for an entry in another format
   */
  entriesOf(children: readonly string[]): Entry[] {
    return children.flatMap((name) => {
      const entry = parseEntry(this.#names, name);
      if (entry !== undefined) return [entry];
      if (NodeNames.isForeign(name))
        throw new ForeignNodeError(`${this.path}/${name}`, this.#options.format ?? "curator");
      return [];
    });
  }

  /**
   * Locks and reads an entry. Returns null if it is locked or gone. It cannot be cancelled, so the caller must release
   * the result.
   * @throws CodecError if the value cannot be decoded; the entry stays in the queue
   */
  async take(entry: Entry): Promise<QueueItem<T> | null> {
    try {
      const lock = await this.#lock(entry);
      if (lock === null) return null;
      try {
        const item = await this.#read(entry, lock);
        if (item === null) await lock.release();
        return item;
      } catch (error) {
        await lock.release();
        throw error;
      }
    } catch (error) {
      if (isSessionReplaced(this.zk, error)) return null;
      throw error;
    }
  }

  async #lock({ name }: Entry): Promise<LockHandle | null> {
    const { zk } = this;
    const path = `${this.locksPath}/${name}`;
    // The random marker identifies the lock as this client's if the response to the create is lost.
    const marker = Buffer.from(zk.environment.random.bytes(8)).toString("hex");
    const data = `${this.#options.holder ?? DEFAULT_HOLDER} ${marker}`;
    const options = { mode: CreateMode.EPHEMERAL, idempotent: true, ...this.#acl, ...NO_TIMEOUT };
    try {
      const { stat } = await withParent(this.zk, this.locksPath, {}, () => zk.create(path, data, options));
      const ownNode = { path, name, kind: "entry", sequence: 0, token: stat.czxid, sessionId: stat.ephemeralOwner };
      const handle = LockHandle.take(this.#locks, ownNode, this.#options);
      if (handle === null) await this.#locks.leave(path);
      return handle;
    } catch (error) {
      if (error instanceof NodeExistsError) return null;
      throw error;
    }
  }

  async #read(entry: Entry, lock: LockHandle): Promise<QueueItem<T> | null> {
    const { zk } = this;
    const path = `${this.path}/${entry.name}`;
    const node = await retryIgnoringNoNode(() => zk.getData(path, NO_TIMEOUT));
    if (node === null) return null;
    const body = node.data;
    const value = await this.#options.codec.decode(this.#isWrapped ? unwrap(body, path) : body, path);
    return new QueueItem(
      value,
      { journal: this.#journal, path, entry, body, requeuePrefix: this.#pathPrefix(entry) },
      lock,
    );
  }
}
