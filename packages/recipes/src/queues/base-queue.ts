import { CodecError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { Deadline, NO_TIMEOUT, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { SingleFlight } from "../core/single-flight.ts";
import { until, type WatchingReader } from "../core/until.ts";
import { WriteBatcher } from "../core/write-batcher.ts";
import { type Entry, type EntryNames, inOrder } from "./entry-names.ts";
import { EntryStore, type NewEntry, type StoreOptions } from "./entry-store.ts";
import type { QueueItem } from "./queue-item.ts";
import { type QueueRunOptions, runWorker } from "./worker.ts";

/** Options common to all queues. */
export interface QueueOptions<T> extends StoreOptions<T> {
  /**
   * The capacity of the queue. `put` waits while it is full (backpressure). Concurrent producers can exceed it by one
   * batch each. Default 10,000, because `jute.maxbuffer` limits a listing to about 30,000 entries.
   */
  maxItems?: number | undefined;
}

/** The size limit of one batch, chosen to stay well below jute.maxbuffer. */
const MAX_BATCH_BYTES = 256 * 1024;
const MAX_BATCH_ENTRIES = 500;
/** The number of entries taken from one listing. It bounds how long a released entry can be overlooked. */
const MAX_CANDIDATES = 100;
/**
 * When another consumer took an entry first, a consumer picks at random among up to this many entries, which reduces
 * contention.
 */
const SPREAD = 8;

/** The base class of the queues. It implements taking, processing and the capacity limit. */
export abstract class BaseQueue<T> {
  /** The path of the queue. */
  readonly path: string;
  protected readonly store: EntryStore<T>;
  readonly #maxItems: number;
  readonly #puts: WriteBatcher<NewEntry, undefined>;
  /** The entries that were unlocked in the last listing, in order. */
  #candidates: Entry[] = [];
  /**
   * Lists the entries once for all waiting consumers. Otherwise each of them would list all entries after every change.
   */
  readonly #sharedRefresh: SingleFlight<true>;
  /** Entries that could not be decoded. Each is reported once and then skipped by this instance. */
  readonly #unreadable = new Set<string>();

  /** Sends no request. @throws TypeError if `maxItems` is not positive */
  constructor(zk: ZooKeeper, path: string, names: EntryNames, options: QueueOptions<T>) {
    const { maxItems = 10_000 } = options;
    if (!(maxItems > 0)) throw new TypeError(`maxItems is ${maxItems}; it must be 1 or more`);
    this.path = path;
    this.store = new EntryStore(zk, path, names, options);
    this.#maxItems = maxItems;
    this.#sharedRefresh = new SingleFlight((signal) =>
      withDeadline(zk, { signal }, { op: "take", path }, (deadline) =>
        until(zk, deadline, async (reader) => ((await this.refreshCandidates(reader)) ? true : undefined)),
      ),
    );
    this.#puts = new WriteBatcher({
      batchSize: (pending) => this.#batchSize(pending),
      write: async (entries) => {
        await this.store.put(entries);
        return entries.map(() => ({ status: "fulfilled", value: undefined }));
      },
    });
  }

  protected add(value: T, entry: Omit<NewEntry, "body">, options: WaitOptions): Promise<void> {
    const body = this.store.bodyOf(value);
    const operation = { op: "put", path: this.path };
    return withDeadline(this.store.zk, options, operation, (deadline) => this.#puts.add({ ...entry, body }, deadline));
  }

  /** Waits for free capacity, and returns how many entries fit into both the queue and one transaction. */
  async #batchSize(pending: () => readonly NewEntry[]): Promise<number> {
    const { zk, path } = this.store;
    const capacity = await until(zk, new Deadline(zk, {}, { op: "put", path }), async (reader) => {
      const capacity = this.#maxItems - ((await reader.stat(path))?.numChildren ?? 0);
      if (capacity > 0) return capacity;
      return (await reader.children(path)).length < this.#maxItems ? 1 : undefined;
    });
    let sizeBytes = 0;
    const fittingCount = pending().findIndex(({ body }, at) => {
      sizeBytes += body?.length ?? 0;
      return at > 0 && sizeBytes > MAX_BATCH_BYTES;
    });
    return Math.min(capacity, MAX_BATCH_ENTRIES, fittingCount === -1 ? Number.POSITIVE_INFINITY : fittingCount);
  }

  /** Returns the number of entries, including those that are taken but not done. */
  async size(): Promise<number> {
    const { zk, path } = this.store;
    return (await retryOnConnectionLoss(() => zk.exists(path, NO_TIMEOUT)))?.numChildren ?? 0;
  }

  /**
   * Waits for the next item and locks it. The item stays in the queue until {@link QueueItem.done} is called.
   * @throws CodecError once for each entry that cannot be decoded; later calls skip that entry
   * @throws ForeignNodeError, AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError
   */
  take(options: WaitOptions = {}): Promise<QueueItem<T>> {
    return withDeadline(this.store.zk, options, { op: "take", path: this.path }, async (deadline) => {
      for (;;) {
        const item = await this.takeCandidate(deadline);
        if (item !== null) return item;
        await this.#sharedRefresh.get(deadline);
      }
    });
  }

  /**
   * Takes the next item if one is available, and otherwise returns null.
   * @throws The same errors as `take`.
   */
  tryTake(options: WaitOptions = {}): Promise<QueueItem<T> | null> {
    const { zk } = this.store;
    return withDeadline(zk, options, { op: "take", path: this.path }, async (deadline) => {
      const item = await this.takeCandidate(deadline);
      if (item !== null) return item;
      await until(zk, deadline, (reader) => this.refreshCandidates(reader));
      return this.takeCandidate(deadline);
    });
  }

  /** Lists the available entries. Returns false if there are none. @internal */
  async refreshCandidates(reader: WatchingReader): Promise<boolean> {
    this.#candidates = (await this.#availableEntries(reader)).slice(0, MAX_CANDIDATES);
    return this.#candidates.length > 0;
  }

  /** Takes an entry from the last listing. Returns null if none of them is still available. @internal */
  async takeCandidate(deadline: Deadline): Promise<QueueItem<T> | null> {
    for (let misses = 0; this.#candidates.length > 0; misses++) {
      const spread = this.isStrict ? 1 : Math.min(misses + 1, SPREAD, this.#candidates.length);
      const [entry] = this.#candidates.splice(this.store.zk.environment.random.int(spread), 1);
      const item = entry === undefined ? null : await this.#takeOne(entry, deadline);
      // An entry with a higher priority may have arrived since the listing.
      if (item !== null && this.isStrict) this.#candidates = [];
      if (item !== null) return item;
    }
    return null;
  }

  async #takeOne(entry: Entry, deadline: Deadline): Promise<QueueItem<T> | null> {
    const taking = this.store.take(entry);
    try {
      return await deadline.wait(taking);
    } catch (error) {
      taking
        .then(
          (item) => item?.release(),
          (takeError) => takeError instanceof CodecError && this.#unreadable.add(entry.name),
        )
        .catch(() => undefined);
      throw error;
    }
  }

  /** Returns the available entries in order, and sets watches that fire when there may be more. */
  async #availableEntries(reader: WatchingReader): Promise<Entry[]> {
    const entries = this.store.entriesOf(await reader.children(this.store.path));
    if (entries.length === 0) return [];
    const lockedNames = new Set(await reader.children(this.store.locksPath));
    const free = entries.filter(({ name }) => !lockedNames.has(name) && !this.#unreadable.has(name));
    return this.ready(free.sort(inOrder), reader);
  }

  /** Removes the matching entries that are not taken, and returns their number. */
  protected async removeAll(matches: (entry: Entry) => boolean): Promise<number> {
    const { zk } = this.store;
    const free = await until(zk, new Deadline(zk, {}, { op: "remove", path: this.path }), (reader) =>
      this.#availableEntries(reader),
    );
    let removed = 0;
    for (const entry of free.filter(matches)) {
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
  protected ready(entries: Entry[], _reader: WatchingReader): Entry[] | Promise<Entry[]> {
    return entries;
  }

  /**
   * Takes items and runs `work` on each until `signal` is aborted. An item is marked done when `work` succeeds, and is
   * moved to the end of the queue when `work` throws.
   * @throws The error of `work`, unless `onError` is set.
   * @throws The same errors as `take`.
   */
  run(work: (value: T, item: QueueItem<T>) => unknown, options: QueueRunOptions<T> = {}): Promise<void> {
    return runWorker(this.store.zk, (waiting) => this.take(waiting), work, options);
  }
}
