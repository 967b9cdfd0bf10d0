import { CodecError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { FOREVER, Patience, patiently, persist } from "@vivarium/client/internal";
import { Shared } from "../core/shared.ts";
import { Together } from "../core/together.ts";
import { type Look, until } from "../core/until.ts";
import { type Entry, type EntryNames, inOrder } from "./entry-names.ts";
import { EntryStore, type NewEntry, type StoreOptions } from "./entry-store.ts";
import type { QueueItem } from "./item.ts";
import { type ProcessOptions, processItems } from "./process-items.ts";

/** Options common to all queues. */
export interface QueueOptions<T> extends StoreOptions<T> {
  /**
   * The capacity of the queue. `put` waits while it is full (backpressure). Concurrent producers can exceed it by one
   * batch each. Default 10,000, because `jute.maxbuffer` limits a listing to about 30,000 entries.
   */
  maxItems?: number | undefined;
}

/** The size limit of one batch, chosen to stay well below jute.maxbuffer. */
const MOST_BYTES_AT_ONCE = 256 * 1024;
const MOST_AT_ONCE = 500;
/** The number of entries taken from one listing. It bounds how long a released entry can be overlooked. */
const MOST_FROM_ONE_LIST = 100;
/** After a collision, a consumer picks at random among up to this many entries, which reduces contention. */
const SPREAD = 8;

/** The base class of the queues. It implements taking, processing and the capacity limit. */
export abstract class BaseQueue<T> {
  /** The path of the queue. */
  readonly path: string;
  protected readonly store: EntryStore<T>;
  readonly #maxItems: number;
  readonly #puts: Together<NewEntry, undefined>;
  /** The entries that were unlocked in the last listing, in order. */
  #candidates: Entry[] = [];
  /** Waiting consumers share one listing. Otherwise each of them would list all entries after every change. */
  readonly #look: Shared<true>;
  /** Entries that could not be decoded. Each is reported once and then skipped by this instance. */
  readonly #unreadable = new Set<string>();

  /** Sends no request. @throws TypeError if `maxItems` is not positive */
  constructor(zk: ZooKeeper, path: string, names: EntryNames, options: QueueOptions<T>) {
    const { maxItems = 10_000 } = options;
    if (!(maxItems > 0)) throw new TypeError(`maxItems is ${maxItems}; it must be 1 or more`);
    this.path = path;
    this.store = new EntryStore(zk, path, names, options);
    this.#maxItems = maxItems;
    this.#look = new Shared((signal) =>
      patiently(zk, { signal }, { op: "take", path }, (deadline) =>
        until(zk, deadline, async (reader) => ((await this.look(reader)) ? true : undefined)),
      ),
    );
    this.#puts = new Together({
      choose: (asks) => this.#choose(asks),
      write: async (entries) => {
        await this.store.put(entries);
        return entries.map(() => ({ status: "fulfilled", value: undefined }));
      },
    });
  }

  protected add(value: T, entry: Omit<NewEntry, "body">, options: WaitOptions): Promise<void> {
    const body = this.store.bodyOf(value);
    const operation = { op: "put", path: this.path };
    return patiently(this.store.zk, options, operation, (deadline) => this.#puts.add({ ...entry, body }, deadline));
  }

  /** Waits for free capacity, and returns how many entries fit into both the queue and one transaction. */
  async #choose(asks: () => readonly NewEntry[]): Promise<number> {
    const { zk, path } = this.store;
    const room = await until(zk, new Patience(zk, {}, { op: "put", path }), async (reader) => {
      const room = this.#maxItems - ((await reader.stat(path))?.numChildren ?? 0);
      if (room > 0) return room;
      return (await reader.children(path)).length < this.#maxItems ? 1 : undefined;
    });
    let sizeBytes = 0;
    const fitting = asks().findIndex(({ body }, at) => {
      sizeBytes += body?.length ?? 0;
      return at > 0 && sizeBytes > MOST_BYTES_AT_ONCE;
    });
    return Math.min(room, MOST_AT_ONCE, fitting === -1 ? Number.POSITIVE_INFINITY : fitting);
  }

  /** Returns the number of entries, including those that are taken but not done. */
  async size(): Promise<number> {
    const { zk, path } = this.store;
    return (await persist(() => zk.exists(path, FOREVER)))?.numChildren ?? 0;
  }

  /**
   * Waits for the next item and locks it. The item stays in the queue until {@link QueueItem.done} is called.
   * @throws CodecError once for each entry that cannot be decoded; later calls skip that entry
   * @throws ForeignNodeError, AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError
   */
  take(options: WaitOptions = {}): Promise<QueueItem<T>> {
    return patiently(this.store.zk, options, { op: "take", path: this.path }, async (deadline) => {
      for (;;) {
        const item = await this.takeSeen(deadline);
        if (item !== null) return item;
        await this.#look.get(deadline);
      }
    });
  }

  /**
   * Takes the next item if one is available, and otherwise returns null.
   * @throws The same errors as `take`.
   */
  tryTake(options: WaitOptions = {}): Promise<QueueItem<T> | null> {
    const { zk } = this.store;
    return patiently(zk, options, { op: "take", path: this.path }, async (deadline) => {
      const item = await this.takeSeen(deadline);
      if (item !== null) return item;
      await until(zk, deadline, (reader) => this.look(reader));
      return this.takeSeen(deadline);
    });
  }

  /** Lists the available entries. Returns false if there are none. @internal */
  async look(reader: Look): Promise<boolean> {
    this.#candidates = (await this.#free(reader)).slice(0, MOST_FROM_ONE_LIST);
    return this.#candidates.length > 0;
  }

  /** Takes an entry from the last listing. Returns null if none of them is still available. @internal */
  async takeSeen(deadline: Patience): Promise<QueueItem<T> | null> {
    for (let misses = 0; this.#candidates.length > 0; misses++) {
      const spread = this.isStrict ? 1 : Math.min(misses + 1, SPREAD, this.#candidates.length);
      const [entry] = this.#candidates.splice(this.store.zk.ports.random.int(spread), 1);
      const item = entry === undefined ? null : await this.#takeOne(entry, deadline);
      // An entry with a higher priority may have arrived since the listing.
      if (item !== null && this.isStrict) this.#candidates = [];
      if (item !== null) return item;
    }
    return null;
  }

  async #takeOne(entry: Entry, deadline: Patience): Promise<QueueItem<T> | null> {
    const taking = this.store.take(entry);
    try {
      return await deadline.wait(taking);
    } catch (error) {
      taking
        .then(
          (item) => item?.release(),
          (refusal) => refusal instanceof CodecError && this.#unreadable.add(entry.name),
        )
        .catch(() => undefined);
      throw error;
    }
  }

  /** Returns the available entries in order, and sets watches that fire when there may be more. */
  async #free(reader: Look): Promise<Entry[]> {
    const entries = this.store.entriesOf(await reader.children(this.store.path));
    if (entries.length === 0) return [];
    const taken = new Set(await reader.children(this.store.locksPath));
    const free = entries.filter(({ name }) => !taken.has(name) && !this.#unreadable.has(name));
    return this.ready(free.sort(inOrder), reader);
  }

  /** Removes the matching entries that are not taken, and returns their number. */
  protected async removeAll(isMeant: (entry: Entry) => boolean): Promise<number> {
    const { zk } = this.store;
    const free = await until(zk, new Patience(zk, {}, { op: "remove", path: this.path }), (reader) =>
      this.#free(reader),
    );
    let removed = 0;
    for (const entry of free.filter(isMeant)) {
      const item = await this.store.take(entry);
      if (item === null) continue;
      await item.done();
      removed++;
    }
    return removed;
  }

  /** Whether to enforce strict rank order, which costs one listing per item. */
  protected get isStrict(): boolean {
    return false;
  }

  /** Filters the entries down to those that may be taken now. */
  protected ready(entries: Entry[], _reader: Look): Entry[] | Promise<Entry[]> {
    return entries;
  }

  /**
   * Takes items and runs `work` on each until `signal` is aborted. An item is marked done when `work` succeeds, and is
   * moved to the end of the queue when `work` throws.
   * @throws The error of `work`, unless `onError` is set.
   * @throws The same errors as `take`.
   */
  process(work: (value: T, item: QueueItem<T>) => unknown, options: ProcessOptions<T> = {}): Promise<void> {
    return processItems(this.store.zk, (waiting) => this.take(waiting), work, options);
  }
}
