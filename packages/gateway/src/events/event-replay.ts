import { RequestError, type ZooKeeper } from "@vivarium/client";
import { Fifo } from "@vivarium/core/base";
import type { MemoryAccount, MemoryAccounts } from "@vivarium/core/runtime";
import { type Entry, type EventId, endOfTransaction, eventBytes, isAfter, lastCompleteZxid } from "./event-buffer.ts";
import { bytesOfPending, MAX_PENDING, nodeStateOf, type Pending } from "./feed.ts";
import type { NodeEvent } from "./node-event.ts";

/** The limits on encoded events that wait for the reader. They are also the size of one long-polling response. */
const BATCH = { entries: 1000, bytes: 1 << 20 };

export interface EventReplayOptions {
  readonly path: string;
  readonly recursive: boolean;
  /** The last event that the reader has seen. */
  readonly since: EventId;
  /** The client that the watch replay is charged to. */
  readonly owner: string;
  readonly budget: MemoryAccounts;
}

/**
 * The events that one reader missed and that its feed no longer holds, fetched from the server's event history. A watch replay
 * is finite: the reader then continues in the shared feed, so resuming readers keep no watches of their own.
 *
 * The events' znodes are read in batches, as the reader consumes them.
 */
export class EventReplay {
  /** The watch replay holds every event up to this ID. */
  until: EventId;
  /** Called when a batch is ready, or the watch replay has failed. */
  onProgress: () => void = () => undefined;
  readonly #zk: ZooKeeper;
  readonly #options: EventReplayOptions;
  readonly #account: MemoryAccount;
  readonly #closing = new AbortController();
  readonly #pending = new Fifo<Pending & { readonly id: EventId }>();
  readonly #batch = new Fifo<Entry>();
  #isReading = false;

  constructor(zk: ZooKeeper, options: EventReplayOptions) {
    const { budget, owner, since } = options;
    this.#zk = zk;
    this.#options = options;
    this.until = since;
    this.#account = budget.open({ kind: "gateway", owner, shed: () => queueMicrotask(() => this.close()) });
  }

  /** Whether events were lost: the server could not replay them, there were too many, or a read failed. */
  get hasFailed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Whether `take` would return an event. */
  get hasNext(): boolean {
    return this.#batch.length > 0;
  }

  get isFinished(): boolean {
    return !this.hasFailed && !this.#isReading && !this.hasNext && this.#pending.length === 0;
  }

  /** Fetches the events and reads the first batch. Check `hasFailed` afterwards. */
  async start(): Promise<void> {
    try {
      await this.#fetch();
    } catch (error) {
      this.close();
      if (!(error instanceof RequestError)) throw error;
    }
    await this.#readBatch();
  }

  take(): Entry | undefined {
    const entry = this.#batch.shift();
    if (entry === undefined) return undefined;
    this.#account.release(entry.bytes.length);
    if (!this.hasNext && this.#pending.length > 0) void this.#readBatch();
    return entry;
  }

  close(): void {
    if (this.hasFailed) return;
    this.#closing.abort();
    this.#pending.takeAll();
    this.#batch.takeAll();
    this.#account.close();
    this.onProgress();
  }

  async #fetch(): Promise<void> {
    const { path, recursive, since } = this.#options;
    let last = endOfTransaction(0);
    const watch = await this.#zk.addWatch(path, {
      recursive,
      since: lastCompleteZxid(since),
      signal: this.#closing.signal,
      listener: (event) => {
        if (event.type === "gap" || event.type === "lost" || event.zxid === null) return this.close();
        last = { zxid: event.zxid, nth: event.zxid === last.zxid ? last.nth + 1 : 0 };
        if (!isAfter(last, since)) return;
        if (this.#pending.length >= MAX_PENDING || !this.#account.charge(bytesOfPending(event))) return this.close();
        this.#pending.push({ ...event, id: last });
      },
    });
    // The last live event may belong to a transaction that has not arrived completely.
    const complete = endOfTransaction(watch.zxid);
    this.until = isAfter(last, complete) ? last : complete;
    await watch.close();
  }

  async #readBatch(): Promise<void> {
    this.#isReading = true;
    // Let `take` return first, so that its caller cannot receive later events through `onProgress` before its own.
    await Promise.resolve();
    // All the events have already happened, so one read per znode is enough.
    const states = new Map<string, object>();
    const entries: Entry[] = [];
    try {
      for (let bytes = 0; entries.length < BATCH.entries && bytes < BATCH.bytes;) {
        const event = this.#pending.shift();
        if (event === undefined) break;
        const { type, path, id } = event;
        if (type !== "deleted" && !states.has(path)) states.set(path, await nodeStateOf(this.#zk, path, this.#account));
        if (this.hasFailed) return;
        const entry = {
          id,
          bytes: eventBytes(
            id,
            JSON.stringify({
              type,
              path,
              zxid: id.zxid,
              ...(type !== "deleted" && states.get(path)),
            } satisfies NodeEvent),
          ),
        };
        this.#account.release(bytesOfPending(event));
        if (!this.#account.charge(entry.bytes.length)) return this.close();
        entries.push(entry);
        bytes += entry.bytes.length;
      }
    } catch {
      // The znode cannot be read, so the reader gets a `gap` event.
      return this.close();
    } finally {
      this.#isReading = false;
    }
    for (const entry of entries) this.#batch.push(entry);
    this.onProgress();
  }
}
