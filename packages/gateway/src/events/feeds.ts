import type { ZooKeeper } from "@vivarium/client";
import { FairPool, type MemoryAccounts, type Timer } from "@vivarium/core/runtime";
import { Problem } from "../problem.ts";
import { EventBufferPool } from "./event-buffer-pool.ts";
import { Feed } from "./feed.ts";

/** How long a feed without readers stays open. EventSource reconnects after three seconds, well within this time. */
const LINGER_MS = 30_000;
/** The limit on feeds without readers, across all sessions. Each holds a watch on a server. */
const MAX_LINGERING = 500;

interface FeedEntry {
  readonly feed: Promise<Feed>;
  readers: number;
  /** The timer that closes the feed unless a reader returns first. */
  end: Timer | undefined;
}

/** The request that reads a feed. */
export interface Subscriber {
  readonly client: string;
  /** Closes the connection of the request. */
  abort(): void;
}

export interface FeedLimits {
  readonly maxStreams: number;
  readonly maxEventBufferBytes: number;
  readonly budget: MemoryAccounts;
}

/** The limits and state shared by the feeds of all sessions of a gateway. */
export class FeedPool {
  readonly budget: MemoryAccounts;
  readonly eventBuffers: EventBufferPool;
  /** Feeds without readers, oldest first, each with the function that ends it. */
  readonly lingering = new Map<FeedEntry, () => void>();
  readonly #slots = new FairPool<{ readonly subscriber: Subscriber }>();
  readonly #maxStreams: number;

  constructor({ maxStreams, maxEventBufferBytes, budget }: FeedLimits) {
    this.budget = budget;
    this.eventBuffers = new EventBufferPool(maxEventBufferBytes, budget);
    this.#maxStreams = maxStreams;
  }

  /**
   * Reserves one of the `maxStreams` slots for a reader. If all are in use, the newest stream of the client with the
   * most readers is closed.
   * @returns a function that releases the slot
   * @throws Problem 503
   */
  acquireSlot(subscriber: Subscriber): () => void {
    if (this.#slots.size >= this.#maxStreams) {
      const victim = this.#slots.evictFor(subscriber.client, {});
      if (victim === undefined) {
        throw new Problem(503, "Too many streams are open. Try again later.", {
          headers: { "retry-after": "10" },
        });
      }
      victim.subscriber.abort();
    }
    const slot = { subscriber };
    this.#slots.add(slot, subscriber.client);
    return () => this.#slots.delete(slot);
  }
}

/**
 * The feeds of one session, by path. A feed without readers lingers briefly, so that a reconnecting reader can resume.
 */
export class Feeds {
  readonly #zk: ZooKeeper;
  readonly #pool: FeedPool;
  readonly #entries = new Map<string, FeedEntry>();
  #readers = 0;

  constructor(zk: ZooKeeper, pool: FeedPool) {
    this.#zk = zk;
    this.#pool = pool;
  }

  get budget(): MemoryAccounts {
    return this.#pool.budget;
  }

  /** Whether any feed has a reader. If none has, evicting the session interrupts no stream. */
  get hasReaders(): boolean {
    return this.#readers > 0;
  }

  /**
   * Subscribes to a feed, opening it if necessary. The caller must call `leave` when it is done.
   * @throws Problem 503, or the error of `addWatch`
   */
  async join(path: string, recursive: boolean, subscriber: Subscriber): Promise<{ feed: Feed; leave: () => void }> {
    const releaseSlot = this.#pool.acquireSlot(subscriber);
    const { budget, eventBuffers, lingering } = this.#pool;
    const key = `${recursive ? "all" : "one"} ${path}`;
    const entry = this.#entries.getOrInsertComputed(key, () => ({
      feed: Feed.open(this.#zk, { path, recursive, owner: subscriber.client, budget, eventBuffers }),
      readers: 0,
      end: undefined,
    }));
    entry.readers++;
    this.#readers++;
    entry.end?.cancel();
    lingering.delete(entry);
    let isSubscribed = true;
    const leave = () => {
      if (!isSubscribed) return;
      isSubscribed = false;
      releaseSlot();
      this.#readers--;
      if (--entry.readers === 0) this.#linger(key, entry);
    };
    try {
      const feed = await entry.feed;
      if (feed.isClosed) this.#forget(key, entry);
      return { feed, leave };
    } catch (error) {
      this.#forget(key, entry);
      leave();
      throw error;
    }
  }

  #linger(key: string, entry: FeedEntry): void {
    const { lingering } = this.#pool;
    const end = () => {
      entry.end?.cancel();
      lingering.delete(entry);
      this.#forget(key, entry);
      void entry.feed.then((feed) => feed.close()).catch(() => undefined);
    };
    entry.end = this.#zk.environment.clock.setTimer(LINGER_MS, end, { background: true });
    lingering.set(entry, end);
    if (lingering.size > MAX_LINGERING) lingering.values().next().value?.();
  }

  /** Removes the entry, unless a newer one has replaced it. */
  #forget(key: string, entry: FeedEntry): void {
    if (this.#entries.get(key) === entry) this.#entries.delete(key);
  }
}
