/** Somebody's place in a feed. */
import type { Feed } from "./feed.ts";
import { type Entry, type EventId, eventBytes } from "./journal.ts";

export class Reader {
  readonly feed: Feed;
  readonly #path: string;
  #position: number;
  #hasMissed: boolean;
  /** Of the last event that was taken. */
  id: EventId;

  /** @param since what the reader has seen before; undefined for one that wants only what is new */
  constructor(feed: Feed, path: string, since: EventId | undefined) {
    const { journal } = feed;
    const position = since === undefined ? journal.end : journal.after(since);
    this.feed = feed;
    this.#path = path;
    this.#hasMissed = position === undefined;
    this.#position = position ?? journal.end;
    this.id = since ?? journal.last;
  }

  /** True until it is told, unless somebody knows better. */
  get hasMissed(): boolean {
    return this.#hasMissed;
  }

  /** Whether `take` has something. */
  get hasNews(): boolean {
    return this.#hasMissed || this.#position < this.feed.journal.end;
  }

  missedNothing(): void {
    this.#hasMissed = false;
  }

  /** The next event; undefined when there is none yet. A gap comes instead of what is no longer known. */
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
