/**
 * The nodes of a queue: entries, and a lock for each one that somebody has taken.
 *
 *   /queues/mail                      /queues/mail-locks
 *     queue-0000000007                  queue-0000000007    ephemeral: whoever has it
 *     queue-0000000008
 *
 * What must hold: an entry is put once, also when the answer is lost; an entry goes only with its lock, in one transaction
 * (see Item). A lock goes with its owner's session: then the entry is there for the next one.
 */
import { type ACL, CreateMode, type Data, type DataCodec, NodeExistsError, type ZooKeeper } from "@vivarium/client";
import { FOREVER, isReplaced, persistIfThere } from "@vivarium/client/internal";
import { encodeFor } from "../core/codec.ts";
import { withParent } from "../core/container.ts";
import { ForeignNodeError } from "../core/errors.ts";
import { Handle, type HandleOptions } from "../core/handle.ts";
import { DEFAULT_HOLDER } from "../core/holder.ts";
import { journalOf } from "../core/journal.ts";
import { Line } from "../core/line.ts";
import { NodeNames } from "../core/node-names.ts";
import { unwrap, wrap } from "./entry-body.ts";
import { type Entry, type EntryNames, parseEntry, type QueueFormat } from "./entry-names.ts";
import { Item } from "./item.ts";

export interface StoreOptions<T> extends HandleOptions {
  /** How values are written: `text`, `json()`, `schema(…)` of the client, or one's own. */
  codec: DataCodec<T>;
  /** Whose queue it is: Curator's, kazoo's LockingQueue, or that of ZooKeeper's own recipes. Default "curator". */
  format?: QueueFormat | undefined;
  /** Where the locks are: Curator's `lockPath`. Default: beside the queue, with "-locks" at the end of its name. */
  lockPath?: string | undefined;
  /** Put into the locks for others to read. Default: host name and process id. */
  holder?: string | undefined;
  /** Of our nodes. Default: the client's. */
  acl?: ACL[] | undefined;
}

export interface NewEntry {
  readonly body: Data;
  readonly rank: number;
  readonly id?: string | undefined;
}

const LOCKS = new NodeNames({ curator: { entry: "" } });

export class EntryStore<T> {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly locksPath: string;
  readonly #names: EntryNames;
  readonly #options: StoreOptions<T>;
  readonly #locks: Line;
  readonly #acl: { acl?: ACL[] };

  constructor(zk: ZooKeeper, path: string, names: EntryNames, options: StoreOptions<T>) {
    const { format = "curator", lockPath, acl } = options;
    const isKazoo = format === "kazoo";
    this.zk = zk;
    this.path = isKazoo ? `${path}/entries` : path;
    this.locksPath = isKazoo ? `${path}/taken` : (lockPath ?? `${path}-locks`);
    this.#names = names;
    this.#options = options;
    this.#locks = new Line(zk, this.locksPath, { names: LOCKS });
    this.#acl = acl === undefined ? {} : { acl };
  }

  get #isWrapped(): boolean {
    return (this.#options.format ?? "curator") === "curator";
  }

  /** @throws CodecError */
  bodyOf(value: T): Data {
    const data = encodeFor(this.path, this.#options.codec, value);
    return this.#isWrapped ? wrap(data) : data;
  }

  /** All of them or none, one after the other, and once. */
  async put(entries: readonly NewEntry[]): Promise<void> {
    const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL, ...this.#acl };
    await withParent(this.zk, this.path, () =>
      journalOf(this.zk).commit((tx) => {
        for (const { body, ...entry } of entries) tx.create(this.#pathBefore(entry), body, options);
        return tx;
      }),
    );
  }

  /** The path of a new entry without its number. */
  #pathBefore(entry: { rank: number; id?: string | undefined }): string {
    return `${this.path}/${this.#names.prefix(entry)}`;
  }

  /** @throws ForeignNodeError for entries by other names */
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
   * Null when somebody else has it, or it is gone. Cannot be cancelled: release what it gives.
   * @throws CodecError when the value cannot be read: it stays in the queue
   */
  async take(entry: Entry): Promise<Item<T> | null> {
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
      if (isReplaced(this.zk, error)) return null;
      throw error;
    }
  }

  async #lock({ name }: Entry): Promise<Handle | null> {
    const { zk } = this;
    const path = `${this.locksPath}/${name}`;
    // By this the node is known for our own if its creation is not answered.
    const mark = Buffer.from(zk.ports.random.bytes(8)).toString("hex");
    const data = `${this.#options.holder ?? DEFAULT_HOLDER} ${mark}`;
    const options = { mode: CreateMode.EPHEMERAL, idempotent: true, ...this.#acl, ...FOREVER };
    try {
      const { stat } = await withParent(this.zk, this.locksPath, () => zk.create(path, data, options));
      const place = { path, name, kind: "entry", sequence: 0, token: stat.czxid, sessionId: stat.ephemeralOwner };
      const handle = Handle.take(this.#locks, place, this.#options);
      if (handle === null) await this.#locks.leave(path);
      return handle;
    } catch (error) {
      if (error instanceof NodeExistsError) return null;
      throw error;
    }
  }

  async #read(entry: Entry, lock: Handle): Promise<Item<T> | null> {
    const { zk } = this;
    const path = `${this.path}/${entry.name}`;
    const found = await persistIfThere(() => zk.getData(path, FOREVER));
    if (found === null) return null;
    const body = found.data;
    const value = await this.#options.codec.decode(this.#isWrapped ? unwrap(body, path) : body, path);
    return new Item(value, { zk, path, entry, body, again: this.#pathBefore(entry) }, lock);
  }
}
