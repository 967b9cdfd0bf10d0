import type { ZooKeeper } from "@vivarium/client";
import type { MemoryBudget, Timer } from "@vivarium/core/runtime";
import { FairPool } from "../fair-pool.ts";
import { Problem } from "../problem.ts";
import { Feed } from "./feed.ts";
import { JournalPool } from "./journal-pool.ts";

/** Comfortably longer than the three seconds after which EventSource reconnects. */
const LINGER_MS = 30_000;
/** The limit on feeds without readers, across all sessions. Each holds a watch on a server. */
const MAX_LINGERING = 500;

interface Place {
  readonly feed: Promise<Feed>;
  readers: number;
  /** Closes the feed unless a reader returns first. */
  end: Timer | undefined;
}

/** The request that reads a feed. */
export interface Subscriber {
  readonly client: string;
  /** Closes its connection. */
  abort(): void;
}

export interface FeedLimits {
  readonly maxStreams: number;
  readonly maxJournalBytes: number;
  readonly budget: MemoryBudget;
}

/** The limits and state shared by the feeds of all sessions of a gateway. */
export class FeedPool {
  readonly budget: MemoryBudget;
  readonly journals: JournalPool;
  /** Feeds without readers, oldest first, each with the function that ends it. */
  readonly lingering = new Map<Place, () => void>();
  readonly #seats: FairPool<{ readonly subscriber: Subscriber }>;

  constructor({ maxStreams, maxJournalBytes, budget }: FeedLimits) {
    this.budget = budget;
    this.journals = new JournalPool(maxJournalBytes, budget);
    this.#seats = new FairPool(maxStreams);
  }

  /**
   * Counts one reader. If the pool is full, the client with the most readers loses its newest stream.
   * @returns a function that releases the slot
   * @throws Problem 503
   */
  takeSeat(subscriber: Subscriber): () => void {
    if (this.#seats.isFull) {
      const victim = this.#seats.evictFor(subscriber.client, { surplus: (seats) => seats.at(-1) });
      if (victim === undefined) {
        throw new Problem(503, "Too many streams are open (gateway.maxStreams). Try again later.", {
          headers: { "retry-after": "10" },
        });
      }
      victim.subscriber.abort();
    }
    const seat = { subscriber };
    this.#seats.add(subscriber.client, seat);
    return () => this.#seats.delete(seat);
  }
}

/**
 * The feeds of one session, by path. A feed without readers lingers briefly, so that a reconnecting reader can resume.
 */
export class Feeds {
  readonly #zk: ZooKeeper;
  readonly #pool: FeedPool;
  readonly #places = new Map<string, Place>();
  #readers = 0;

  constructor(zk: ZooKeeper, pool: FeedPool) {
    this.#zk = zk;
    this.#pool = pool;
  }

  get budget(): MemoryBudget {
    return this.#pool.budget;
  }

  /** Whether any feed has a reader. A session without readers can be evicted unnoticed. */
  get isRead(): boolean {
    return this.#readers > 0;
  }

  /**
   * Subscribes to a feed, opening it if necessary. The caller must call `leave` when it is done.
   * @throws Problem 503, or the error of `addWatch`
   */
  async join(path: string, recursive: boolean, subscriber: Subscriber): Promise<{ feed: Feed; leave: () => void }> {
    const leaveSeat = this.#pool.takeSeat(subscriber);
    const { budget, journals, lingering } = this.#pool;
    const key = `${recursive ? "all" : "one"} ${path}`;
    const place = this.#places.get(key) ?? {
      feed: Feed.open(this.#zk, { path, recursive, owner: subscriber.client, budget, journals }),
      readers: 0,
      end: undefined,
    };
    this.#places.set(key, place);
    place.readers++;
    this.#readers++;
    place.end?.cancel();
    lingering.delete(place);
    let isHere = true;
    const leave = () => {
      if (!isHere) return;
      isHere = false;
      leaveSeat();
      this.#readers--;
      if (--place.readers === 0) this.#linger(key, place);
    };
    try {
      const feed = await place.feed;
      if (feed.isOver) this.#forget(key, place);
      return { feed, leave };
    } catch (error) {
      this.#forget(key, place);
      leave();
      throw error;
    }
  }

  #linger(key: string, place: Place): void {
    const { lingering } = this.#pool;
    const end = () => {
      place.end?.cancel();
      lingering.delete(place);
      this.#forget(key, place);
      void place.feed.then((feed) => feed.close()).catch(() => undefined);
    };
    place.end = this.#zk.ports.clock.setTimer(LINGER_MS, end, { background: true });
    lingering.set(place, end);
    if (lingering.size > MAX_LINGERING) lingering.values().next().value?.();
  }

  /** Removes the entry, unless a newer one has replaced it. */
  #forget(key: string, place: Place): void {
    if (this.#places.get(key) === place) this.#places.delete(key);
  }
}
