/** One subscriber's cursor in a feed. */
import type { Feed } from "./feed.ts";
import { type Entry, type EventId, eventBytes } from "./journal.ts";

export class Reader {
  readonly feed: Feed;
  readonly #path: string;
  #position: number;
  #hasMissed: boolean;
  /** The ID of the last event that was taken. */
  id: EventId;

  /** @param since the last event that the reader has seen, or undefined to receive only new events */
  constructor(feed: Feed, path: string, since: EventId | undefined) {
    const { journal } = feed;
    const position = since === undefined ? journal.end : journal.after(since);
    this.feed = feed;
    this.#path = path;
    this.#hasMissed = position === undefined;
    this.#position = position ?? journal.end;
    this.id = since ?? journal.last;
  }

  /** Whether a `gap` event is pending because the feed's buffer of recent events does not reach back to `since`. */
  get hasMissed(): boolean {
    return this.#hasMissed;
  }

  /** Whether `take` would return an event. */
  get hasNext(): boolean {
    return this.#hasMissed || this.#position < this.feed.journal.end;
  }

  clearGap(): void {
    this.#hasMissed = false;
  }

  /** Returns the next event, or undefined if there is none yet. Dropped events are replaced by one gap event. */
  take(): Entry | undefined {
    const { journal } = this.feed;
    let entry = journal.at(this.#position);
    if (this.#hasMissed || entry === "missed") {
      this.#hasMissed = false;
      this.#position = journal.end;
      const json = JSON.stringify({ type: "gap", path: this.#path });
      entry = { id: journal.last, bytes: eventBytes(journal.last, json) };
    } else if (entry !== undefined) {
      this.#position++;
    }
    this.id = entry?.id ?? this.id;
    return entry;
  }
}
