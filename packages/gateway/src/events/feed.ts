/**
 * The changes of one node, or of all below it: one watch, however many read. Each change is read once, and told with what
 * the node has become.
 */
import { NoAuthError, NoNodeError, type Watch, type WatchEvent, type ZooKeeper } from "@vivarium/client";
import type { MemoryAccount, MemoryBudget, Timer } from "@vivarium/core/runtime";
import { dataJson, statJson } from "../node-json.ts";
import { Journal } from "./journal.ts";
import type { JournalPool } from "./journal-pool.ts";

/** Kept for readers that are slow or come back. */
const LIMITS = { entries: 1000, characters: 2 << 20 };
/** More is not told: each slow reader may hold an event in its connection. Who wants it reads the node. */
const MAX_DATA_BYTES = 64 << 10;
/** How often readers are woken although nothing has happened, so that a silent stream can show that it lives. */
const BEAT_MS = 15_000;
/** Of one turn of the event loop, for telling readers. */
const TURN_MS = 3;
/** Events whose nodes have not been read yet. More are replaced by one `gap`. */
const MAX_PENDING = 10_000;
/** The objects of a feed, its watch and its timers, and those of one pending event. */
const FEED_BYTES = 2048;
const PENDING_BYTES = 128;

export interface FeedOptions {
  readonly path: string;
  readonly recursive: boolean;
  /** The client that the feed is charged to. */
  readonly owner: string;
  readonly budget: MemoryBudget;
  readonly journals: JournalPool;
}

type Pending = Pick<WatchEvent, "type" | "path" | "zxid">;

const bytesOf = ({ path }: Pending): number => PENDING_BYTES + 2 * path.length;

export class Feed {
  readonly #zk: ZooKeeper;
  readonly #options: FeedOptions;
  /** Covers the feed and its pending events. If it is shed, the feed ends and its readers reconnect. */
  readonly #account: MemoryAccount;
  readonly #pending: Pending[] = [];
  #journal = new Journal(0, LIMITS);
  #watch: Watch | undefined;
  #isReading = false;
  readonly #listeners = new Set<() => void>();
  /** Those that are yet to be called. */
  readonly #due = new Set<() => void>();
  #isStirred = false;
  #isCalling = false;
  #beat: Timer | undefined;
  #isOver = false;

  private constructor(zk: ZooKeeper, options: FeedOptions) {
    const { budget, owner, path } = options;
    this.#zk = zk;
    this.#options = options;
    this.#account = budget.open({ kind: "gateway", owner, shed: () => queueMicrotask(() => void this.close()) });
    this.#account.charge(FEED_BYTES + 4 * path.length);
  }

  /** @throws what the watch is refused with */
  static async open(zk: ZooKeeper, options: FeedOptions): Promise<Feed> {
    const feed = new Feed(zk, options);
    try {
      feed.#watch = await zk.addWatch(options.path, {
        recursive: options.recursive,
        listener: (event) => (event.type === "lost" ? feed.#end() : feed.#enqueue(event)),
      });
    } catch (error) {
      feed.#end();
      throw error;
    }
    feed.#journal = new Journal(zk.session.lastZxid ?? 0, LIMITS);
    if (feed.#isOver) await feed.#watch.close();
    else feed.#beat = feed.#nextBeat();
    void feed.#readPending();
    return feed;
  }

  get journal(): Journal {
    return this.#journal;
  }

  /** True: nothing more will come. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Calls whenever there may be something new, after a beat at the latest. Returns what ends that. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      this.#due.delete(listener);
    };
  }

  async close(): Promise<void> {
    this.#end();
    await this.#watch?.close();
  }

  #enqueue(event: Pending): void {
    if (this.#pending.length >= MAX_PENDING) {
      for (const dropped of this.#pending.splice(0)) this.#account.release(bytesOf(dropped));
      this.#enqueue({ type: "gap", path: this.#options.path, zxid: event.zxid });
    } else if (this.#account.charge(bytesOf(event))) {
      this.#pending.push(event);
      void this.#readPending();
    }
  }

  async #readPending(): Promise<void> {
    if (this.#isReading || this.#watch === undefined) return;
    this.#isReading = true;
    try {
      for (let event = this.#pending.shift(); event !== undefined; event = this.#pending.shift()) {
        const change = await this.#described(event);
        if (this.#isOver) return;
        this.#account.release(bytesOf(event));
        this.#journal.push(event.zxid ?? this.#zk.session.lastZxid ?? 0, JSON.stringify(change));
        // Readers that keep up take the event before the pool can drop it.
        this.#wake();
        this.#options.journals.update(this.#journal);
      }
    } catch {
      // The node cannot be read. Readers reconnect and get a `gap`.
      void this.close();
    } finally {
      this.#isReading = false;
    }
  }

  async #described(event: Pending) {
    const { type, path } = event;
    if (type === "gap" || type === "deleted") return { type, path };
    try {
      const { data, stat } = await this.#zk.getData(path);
      if (stat.dataLength > LARGE_DATA_BYTES && stat.dataLength <= MAX_DATA_BYTES) {
        this.#account.charge(stat.dataLength);
        await ownTurn();
        this.#account.release(stat.dataLength);
      }
      return { type, path, stat: statJson(stat), ...(stat.dataLength > MAX_DATA_BYTES ? {} : dataJson(data)) };
    } catch (error) {
      // What became of it is the next event, or not for this reader.
      if (error instanceof NoNodeError || error instanceof NoAuthError) return { type, path };
      throw error;
    }
  }

  #nextBeat(): Timer {
    const beat = () => {
      this.#beat = this.#nextBeat();
      this.#wake();
    };
    return this.#zk.ports.clock.setTimer(BEAT_MS, beat, { background: true });
  }

  #wake(): void {
    this.#isStirred = true;
    if (!this.#isCalling) this.#callSome();
  }

  /** Thousands of readers are told over several turns, between which a server in this process serves its clients. */
  #callSome(): void {
    const { clock } = this.#zk.ports;
    if (this.#due.size === 0 && this.#isStirred) {
      this.#isStirred = false;
      for (const listener of this.#listeners) this.#due.add(listener);
    }
    const untilMs = clock.monotonicMs() + TURN_MS;
    for (const listener of this.#due) {
      this.#due.delete(listener);
      listener();
      if (clock.monotonicMs() > untilMs) break;
    }
    this.#isCalling = this.#due.size > 0 || this.#isStirred;
    if (this.#isCalling) clock.defer(() => this.#callSome());
  }

  #end(): void {
    this.#isOver = true;
    this.#beat?.cancel();
    this.#pending.length = 0;
    this.#account.close();
    this.#options.journals.remove(this.#journal);
    this.#wake();
  }
}

/** Data above this size is encoded in a turn of the event loop of its own. */
const LARGE_DATA_BYTES = 4096;
let lastTurn: Promise<unknown> = Promise.resolve();

/**
 * Resolves for one caller per turn of the event loop, in FIFO order. One write can reach hundreds of feeds, and Node.js
 * accepts only one connection per turn, so encoding all their events at once would lock out new clients.
 */
function ownTurn(): Promise<unknown> {
  lastTurn = lastTurn.then(() => new Promise(setImmediate));
  return lastTurn;
}
