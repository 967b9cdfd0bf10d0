/** What all queues share: taking, processing, and the limit of what is in them. */
import { CodecError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { FOREVER, Patience, patiently, persist } from "@vivarium/client/internal";
import { Shared } from "../core/shared.ts";
import { Together } from "../core/together.ts";
import { type Look, until } from "../core/until.ts";
import { type Entry, type EntryNames, inOrder } from "./entry-names.ts";
import { EntryStore, type NewEntry, type StoreOptions } from "./entry-store.ts";
import type { Item } from "./item.ts";
import { type ProcessOptions, processItems } from "./process-items.ts";

export interface QueueOptions<T> extends StoreOptions<T> {
  /**
   * How many entries there may be: `put` waits for room. Several processes that put at the same moment may exceed it by
   * what each of them is just writing. Default 10,000: a server cannot list many more than 30,000 (jute.maxbuffer).
   */
  maxItems?: number | undefined;
}

/** One transaction, so that it stays far below jute.maxbuffer. */
const MOST_BYTES_AT_ONCE = 256 * 1024;
const MOST_AT_ONCE = 500;
/** So many are taken by one list of the entries: what was given back meanwhile waits for no more than these. */
const MOST_FROM_ONE_LIST = 100;
/** Consumers that meet at one entry go on with one of so many. */
const SPREAD = 8;

export abstract class BaseQueue<T> {
  readonly path: string;
  protected readonly store: EntryStore<T>;
  readonly #maxItems: number;
  readonly #puts: Together<NewEntry, undefined>;
  /** Free when we looked, in order. */
  #candidates: Entry[] = [];
  /** All who wait for an entry look together: each for itself would list all of them at every change. */
  readonly #look: Shared<true>;
  /** Entries whose values could not be read: told once, and then left to others. */
  readonly #unreadable = new Set<string>();

  constructor(zk: ZooKeeper, path: string, names: EntryNames, options: QueueOptions<T>) {
    const { maxItems = 10_000 } = options;
    if (!(maxItems > 0)) throw new TypeError(`maxItems is ${maxItems}; it must be 1 or more`);
    this.path = path;
    this.store = new EntryStore(zk, path, names, options);
    this.#maxItems = maxItems;
    this.#look = new Shared((signal) =>
      patiently(zk, { signal }, { op: "take", path }, (patience) =>
        until(zk, patience, async (now) => ((await this.look(now)) ? true : undefined)),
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
    const wanted = { op: "put", path: this.path };
    return patiently(this.store.zk, options, wanted, (patience) => this.#puts.add({ ...entry, body }, patience));
  }

  /** As many as there is room for, and as fit into one transaction. */
  async #choose(asks: () => readonly NewEntry[]): Promise<number> {
    const { zk, path } = this.store;
    const room = await until(zk, new Patience(zk, {}, { op: "put", path }), async (now) => {
      const room = this.#maxItems - ((await now.stat(path))?.numChildren ?? 0);
      if (room > 0) return room;
      return (await now.children(path)).length < this.#maxItems ? 1 : undefined;
    });
    let sizeBytes = 0;
    const fitting = asks().findIndex(({ body }, at) => {
      sizeBytes += body?.length ?? 0;
      return at > 0 && sizeBytes > MOST_BYTES_AT_ONCE;
    });
    return Math.min(room, MOST_AT_ONCE, fitting === -1 ? Number.POSITIVE_INFINITY : fitting);
  }

  /** How many entries there are, taken ones among them. */
  async size(): Promise<number> {
    const { zk, path } = this.store;
    return (await persist(() => zk.exists(path, FOREVER)))?.numChildren ?? 0;
  }

  /**
   * The next item, as soon as there is one. It stays in the queue, locked, until `done`.
   * @throws CodecError naming an entry that cannot be read: once for each, the next call goes on behind it; ForeignNodeError;
   *   AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError
   */
  take(options: WaitOptions = {}): Promise<Item<T>> {
    return patiently(this.store.zk, options, { op: "take", path: this.path }, async (patience) => {
      for (;;) {
        const item = await this.takeSeen(patience);
        if (item !== null) return item;
        await this.#look.get(patience);
      }
    });
  }

  /** The next item if there is one now, otherwise null. @throws as `take` */
  tryTake(options: WaitOptions = {}): Promise<Item<T> | null> {
    const { zk } = this.store;
    return patiently(zk, options, { op: "take", path: this.path }, async (patience) => {
      const item = await this.takeSeen(patience);
      if (item !== null) return item;
      await until(zk, patience, (now) => this.look(now));
      return this.takeSeen(patience);
    });
  }

  /** Sees what may be taken now; false when there is nothing. @internal */
  async look(now: Look): Promise<boolean> {
    this.#candidates = (await this.#free(now)).slice(0, MOST_FROM_ONE_LIST);
    return this.#candidates.length > 0;
  }

  /** One of those that were free at the last look; null when none of them is any more. @internal */
  async takeSeen(patience: Patience): Promise<Item<T> | null> {
    for (let misses = 0; this.#candidates.length > 0; misses++) {
      const spread = this.isStrict ? 1 : Math.min(misses + 1, SPREAD, this.#candidates.length);
      const [entry] = this.#candidates.splice(this.store.zk.ports.random.int(spread), 1);
      const item = entry === undefined ? null : await this.#takeOne(entry, patience);
      // Something of a higher rank may have come since.
      if (item !== null && this.isStrict) this.#candidates = [];
      if (item !== null) return item;
    }
    return null;
  }

  async #takeOne(entry: Entry, patience: Patience): Promise<Item<T> | null> {
    const taking = this.store.take(entry);
    try {
      return await patience.wait(taking);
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

  /** What may be taken now, in order; what is watched tells when there may be more. */
  async #free(now: Look): Promise<Entry[]> {
    const entries = this.store.entriesOf(await now.children(this.store.path));
    if (entries.length === 0) return [];
    const taken = new Set(await now.children(this.store.locksPath));
    const free = entries.filter(({ name }) => !taken.has(name) && !this.#unreadable.has(name));
    return this.ready(free.sort(inOrder), now);
  }

  /** Takes out all of these that nobody has taken; gives how many that were. */
  protected async removeAll(isMeant: (entry: Entry) => boolean): Promise<number> {
    const { zk } = this.store;
    const free = await until(zk, new Patience(zk, {}, { op: "remove", path: this.path }), (now) => this.#free(now));
    let removed = 0;
    for (const entry of free.filter(isMeant)) {
      const item = await this.store.take(entry);
      if (item === null) continue;
      await item.done();
      removed++;
    }
    return removed;
  }

  /** Whether ranks are kept to strictly, which costs a list for each item. */
  protected get isStrict(): boolean {
    return false;
  }

  /** Those that may be taken now. */
  protected ready(entries: Entry[], _now: Look): Entry[] | Promise<Entry[]> {
    return entries;
  }

  /**
   * Takes item after item, and lets `work` do each, until `signal` fires. An item is done when `work` has ended well; if it
   * throws, the item goes back to the end of the queue.
   * @throws what `work` throws, unless there is an `onError`; what `take` throws
   */
  process(work: (value: T, item: Item<T>) => unknown, options: ProcessOptions<T> = {}): Promise<void> {
    return processItems(this.store.zk, (waiting) => this.take(waiting), work, options);
  }
}
