import { type Entry, type EventId, eventBytes, isAfter } from "./event-buffer.ts";
import type { EventReplay } from "./event-replay.ts";
import type { Feed } from "./feed.ts";

/** One subscriber's cursor in a feed. */
export class EventReader {
  readonly feed: Feed;
  readonly #path: string;
  #position: number;
  #hasMissed: boolean;
  /** The events to deliver before those of the feed. */
  #replay: EventReplay | undefined;
  /** The feed's events up to this ID are skipped. The reader has them from a watch replay or from another gateway. */
  #seenUntil: EventId | undefined;
  /** The ID of the last event that was taken. */
  id: EventId;

  /** @param since the last event that the reader has seen, or undefined to receive only new events */
  constructor(feed: Feed, path: string, since: EventId | undefined) {
    const { eventBuffer } = feed;
    const position = since === undefined ? eventBuffer.end : eventBuffer.after(since);
    this.feed = feed;
    this.#path = path;
    this.#hasMissed = position === undefined;
    this.#position = position ?? eventBuffer.end;
    this.id = since ?? eventBuffer.last;
    if (!this.#hasMissed) this.#seenUntil = since;
  }

  /** Whether a `gap` event is pending because the feed's buffer of recent events does not reach back to `since`. */
  get hasMissed(): boolean {
    return this.#hasMissed;
  }

  /** Whether `take` would return an event. */
  get hasNext(): boolean {
    this.#advance();
    if (this.#replay !== undefined) return this.#replay.hasNext;
    return this.#hasMissed || this.#position < this.feed.eventBuffer.end;
  }

  /** Starts with a gap, because `since` does not belong to the server's history. */
  startWithGap(): void {
    this.#hasMissed = true;
    this.#seenUntil = undefined;
  }

  clearGap(): void {
    this.#hasMissed = false;
  }

  /** Delivers the events of `replay` instead of the pending gap. The watch replay must have started after this reader. */
  fillGap(replay: EventReplay): void {
    this.#hasMissed = false;
    this.#replay = replay;
  }

  /** Calls `listener` when there may be new events, and at every heartbeat. Returns a function that unsubscribes. */
  listen(listener: () => void): () => void {
    const unsubscribe = this.feed.listen(listener);
    if (this.#replay !== undefined) this.#replay.onProgress = listener;
    return () => {
      unsubscribe();
      if (this.#replay !== undefined) this.#replay.onProgress = () => undefined;
    };
  }

  /** Returns the next event, or undefined if there is none yet. Dropped events are replaced by one gap event. */
  take(): Entry | undefined {
    this.#advance();
    const entry = this.#replay === undefined ? this.#takeFromFeed() : this.#replay.take();
    this.id = entry?.id ?? this.id;
    return entry;
  }

  #takeFromFeed(): Entry | undefined {
    const { eventBuffer } = this.feed;
    const entry = eventBuffer.at(this.#position);
    if (this.#hasMissed || entry === "missed") {
      this.#hasMissed = false;
      this.#position = eventBuffer.end;
      const json = JSON.stringify({ type: "gap", path: this.#path });
      return { id: eventBuffer.last, bytes: eventBytes(eventBuffer.last, json) };
    }
    if (entry !== undefined) this.#position++;
    return entry;
  }

  /** Moves on to the feed once the watch replay has ended, and skips the events that both contain. */
  #advance(): void {
    const replay = this.#replay;
    if (replay !== undefined) {
      if (!replay.hasFailed && !replay.isFinished) return;
      this.#replay = undefined;
      replay.onProgress = () => undefined;
      this.#hasMissed = replay.hasFailed;
      if (!replay.hasFailed) {
        this.id = replay.until;
        this.#seenUntil = replay.until;
      }
      replay.close();
    }
    while (this.#seenUntil !== undefined) {
      const entry = this.feed.eventBuffer.at(this.#position);
      if (entry === undefined) return;
      if (entry === "missed" || entry.isGap === true || isAfter(entry.id, this.#seenUntil)) {
        this.#seenUntil = undefined;
      } else this.#position++;
    }
  }
}
