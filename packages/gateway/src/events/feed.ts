import { NoAuthError, NoNodeError, type Watch, type WatchEvent, type ZooKeeper } from "@vivarium/client";
import { type MemoryAccount, type MemoryAccounts, type Timer, yieldToEventLoop } from "@vivarium/core/runtime";
import { dataJson, statJson } from "../node-json.ts";
import { EventBuffer } from "./event-buffer.ts";
import type { EventBufferPool } from "./event-buffer-pool.ts";
import type { NodeEvent } from "./node-event.ts";

/** The size limits of a feed's {@link EventBuffer}, which keeps recent events for slow or reconnecting readers. */
const LIMITS = { entries: 1000, characters: 2 << 20 };
/**
 * The maximum size of the znode data in an event. Larger data is omitted, because each slow reader can hold one event
 * in its socket. Clients read the znode instead.
 */
const MAX_DATA_BYTES = 64 << 10;
/** The interval at which listeners are called without a change, so that idle streams can send a heartbeat. */
const HEARTBEAT_MS = 15_000;
/** The time per event-loop turn that may be spent notifying listeners. */
const TURN_MS = 3;
/**
 * The maximum number of events whose znodes have not been read yet. At the limit, they are replaced by one `gap` event.
 */
export const MAX_PENDING = 10_000;
/** Estimated memory of a feed with its watch and timers, and of one pending event. */
const FEED_BYTES = 2048;
const PENDING_BYTES = 128;

export interface FeedOptions {
  readonly path: string;
  readonly recursive: boolean;
  /** The client that the feed is charged to. */
  readonly owner: string;
  readonly budget: MemoryAccounts;
  readonly eventBuffers: EventBufferPool;
}

export type Pending = Pick<WatchEvent, "type" | "path" | "zxid">;

export const bytesOfPending = ({ path }: Pending): number => PENDING_BYTES + 2 * path.length;

/**
 * The changes to one znode or subtree. All readers share one watch. The feed reads the znode once per change and adds
 * its Stat and data to the event.
 */
export class Feed {
  readonly #zk: ZooKeeper;
  readonly #options: FeedOptions;
  /**
   * The memory account for the feed and its pending events. If the memory budget reclaims this memory, the feed closes
   * and its readers reconnect.
   */
  readonly #account: MemoryAccount;
  readonly #pending: Pending[] = [];
  #eventBuffer = new EventBuffer(0, LIMITS);
  #watch: Watch | undefined;
  #isReading = false;
  /** The latest gap stands for the events up to this zxid. */
  #gapZxid = 0;
  readonly #listeners = new Set<() => void>();
  /** Listeners that have not been notified yet. */
  readonly #listenersToNotify = new Set<() => void>();
  #needsNotify = false;
  #isNotifying = false;
  #heartbeat: Timer | undefined;
  #isClosed = false;

  private constructor(zk: ZooKeeper, options: FeedOptions) {
    const { budget, owner, path } = options;
    this.#zk = zk;
    this.#options = options;
    this.#account = budget.open({ kind: "gateway", owner, shed: () => queueMicrotask(() => void this.close()) });
    this.#account.charge(FEED_BYTES + 4 * path.length);
  }

  /**
   * Adds the watch and starts the feed.
   * @throws the error of `addWatch`
   */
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
    feed.#eventBuffer = new EventBuffer(zk.session.lastZxid ?? 0, LIMITS);
    if (feed.#isClosed) await feed.#watch.close();
    else feed.#heartbeat = feed.#scheduleHeartbeat();
    void feed.#readPending();
    return feed;
  }

  get eventBuffer(): EventBuffer {
    return this.#eventBuffer;
  }

  /** Whether the feed has ended. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Calls `listener` when there may be new events, and at every heartbeat. Returns a function that unsubscribes. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      this.#listenersToNotify.delete(listener);
    };
  }

  async close(): Promise<void> {
    this.#end();
    await this.#watch?.close();
  }

  #enqueue(event: Pending): void {
    if (this.#pending.length >= MAX_PENDING) {
      for (const dropped of this.#pending.splice(0)) this.#account.release(bytesOfPending(dropped));
      this.#enqueueGap();
    } else if (event.type === "gap") this.#enqueueGap();
    else if (event.zxid === null || event.zxid > this.#gapZxid) this.#addPending(event);
  }

  /** A gap has the zxid at which it ends, so that a reader that resumes from any earlier ID receives it. */
  #enqueueGap(): void {
    this.#gapZxid = this.#zk.session.lastZxid ?? 0;
    this.#addPending({ type: "gap", path: this.#options.path, zxid: this.#gapZxid });
  }

  #addPending(event: Pending): void {
    if (!this.#account.charge(bytesOfPending(event))) return;
    this.#pending.push(event);
    void this.#readPending();
  }

  async #readPending(): Promise<void> {
    if (this.#isReading || this.#watch === undefined) return;
    this.#isReading = true;
    try {
      for (let event = this.#pending.shift(); event !== undefined; event = this.#pending.shift()) {
        const change = await this.#withNodeState(event);
        if (this.#isClosed) return;
        this.#account.release(bytesOfPending(event));
        this.#eventBuffer.push(
          event.zxid ?? this.#zk.session.lastZxid ?? 0,
          JSON.stringify(change),
          event.type === "gap",
        );
        // Notify the readers first, so that those that keep up take the event before the EventBufferPool can drop it.
        this.#wake();
        this.#options.eventBuffers.update(this.#eventBuffer);
      }
    } catch {
      // The znode cannot be read. Close the feed, so that its readers reconnect and get a `gap` event.
      void this.close();
    } finally {
      this.#isReading = false;
    }
  }

  async #withNodeState(event: Pending): Promise<NodeEvent> {
    const { type, path, zxid } = event;
    // An event without a zxid takes that of the next reply, which is not below its own.
    if (type === "deleted" && zxid === null) await nodeStateOf(this.#zk, path, this.#account);
    if (type === "gap") return { type, path };
    const change = { type, path, ...(zxid !== null && { zxid }) };
    return type === "deleted" ? change : { ...change, ...(await nodeStateOf(this.#zk, path, this.#account)) };
  }

  #scheduleHeartbeat(): Timer {
    const beat = () => {
      this.#heartbeat = this.#scheduleHeartbeat();
      this.#wake();
    };
    return this.#zk.environment.clock.setTimer(HEARTBEAT_MS, beat, { background: true });
  }

  #wake(): void {
    this.#needsNotify = true;
    if (!this.#isNotifying) this.#notifyBatch();
  }

  /**
   * Spreads notifications over several event-loop turns, so that thousands of readers cannot stall a server in the same
   * process.
   */
  #notifyBatch(): void {
    const { clock } = this.#zk.environment;
    if (this.#listenersToNotify.size === 0 && this.#needsNotify) {
      this.#needsNotify = false;
      for (const listener of this.#listeners) this.#listenersToNotify.add(listener);
    }
    const untilMs = clock.monotonicMs() + TURN_MS;
    for (const listener of this.#listenersToNotify) {
      this.#listenersToNotify.delete(listener);
      listener();
      if (clock.monotonicMs() > untilMs) break;
    }
    this.#isNotifying = this.#listenersToNotify.size > 0 || this.#needsNotify;
    if (this.#isNotifying) clock.defer(() => this.#notifyBatch());
  }

  #end(): void {
    this.#isClosed = true;
    this.#heartbeat?.cancel();
    this.#pending.length = 0;
    this.#account.close();
    this.#options.eventBuffers.remove(this.#eventBuffer);
    this.#wake();
  }
}

/**
 * Reads the Stat and data that an event carries.
 * @throws if the read fails, or if `account` is closed while large data waits to be encoded
 */
export async function nodeStateOf(zk: ZooKeeper, path: string, account: MemoryAccount): Promise<object> {
  try {
    const { data, stat } = await zk.getData(path);
    if (stat.dataLength > LARGE_DATA_BYTES && stat.dataLength <= MAX_DATA_BYTES) {
      account.charge(stat.dataLength);
      await nextFreeTurn(account);
      if (!account.isOpen) throw new Error("the event is no longer needed");
      account.release(stat.dataLength);
    }
    return { stat: statJson(stat), ...(stat.dataLength > MAX_DATA_BYTES ? {} : dataJson(data)) };
  } catch (error) {
    // The znode has been deleted, which a later event reports, or this session may not read it.
    if (error instanceof NoNodeError || error instanceof NoAuthError) return {};
    throw error;
  }
}

/** Data above this size is encoded in a separate event-loop turn. */
const LARGE_DATA_BYTES = 4096;
const waitingForTurn = new Set<{ readonly account: MemoryAccount; wake(): void }>();

/**
 * Waits for an event-loop turn that no other caller of this function uses, in FIFO order. One write can reach hundreds
 * of feeds, and Node.js accepts only one connection per event-loop turn, so encoding all their events at once would
 * lock out new clients.
 *
 * The wait ends early if `account` is closed, because the memory budget then no longer counts the caller's data.
 */
function nextFreeTurn(account: MemoryAccount): Promise<void> {
  return new Promise((wake) => {
    waitingForTurn.add({ account, wake });
    if (waitingForTurn.size === 1) void grantTurns();
  });
}

async function grantTurns(): Promise<void> {
  while (waitingForTurn.size > 0) {
    await yieldToEventLoop();
    const [first] = waitingForTurn;
    for (const waiter of waitingForTurn) {
      if (waiter !== first && waiter.account.isOpen) continue;
      waitingForTurn.delete(waiter);
      waiter.wake();
    }
  }
}
