import type { NodeEvent } from "./node-event.ts";

/** Identifies an event by its transaction and its index within that transaction. */
export interface EventId {
  readonly zxid: number;
  readonly nth: number;
}

export const endOfTransaction = (zxid: number): EventId => ({ zxid, nth: Number.POSITIVE_INFINITY });

export interface Entry {
  readonly id: EventId;
  /** The encoded server-sent event, shared by all readers. */
  readonly bytes: Uint8Array;
  readonly isGap?: boolean;
}

interface StoredEntry extends Entry {
  /** The length of the event's JSON text. */
  readonly characters: number;
}

/** Estimated memory of one entry, excluding its bytes. */
const ENTRY_OVERHEAD_BYTES = 400;
const encoder = new TextEncoder();

export interface EventBufferLimits {
  readonly entries: number;
  readonly characters: number;
}

/**
 * A bounded buffer of recent events, shared by any number of readers. A reader holds only a position, so a slow reader
 * costs no memory; if its entry has been dropped, it gets a gap.
 *
 * A position counts the entries since the buffer was created. An {@link EventId} is valid across buffers and
 * gateways.
 */
export class EventBuffer {
  readonly #limits: EventBufferLimits;
  readonly #entries: StoredEntry[] = [];
  #characters = 0;
  #sizeBytes = 0;
  #first = 0;
  /** The buffer holds every event after this ID. */
  #since: EventId;

  constructor(zxid: number, limits: EventBufferLimits) {
    this.#since = endOfTransaction(zxid);
    this.#limits = limits;
  }

  /** The position of the next entry to be added. */
  get end(): number {
    return this.#first + this.#entries.length;
  }

  /** The id of the newest entry. */
  get last(): EventId {
    return this.#entries.at(-1)?.id ?? this.#since;
  }

  /** The estimated memory of all entries. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Drops the oldest entries until the remaining ones use at most `sizeBytes`. */
  trimTo(sizeBytes: number): void {
    while (this.#sizeBytes > sizeBytes) this.#dropOldest();
  }

  /** A gap stands for all events up to the end of its transaction, and never has a lower ID than the entry before it. */
  push(zxid: number, json: string, isGap = false): void {
    const { last } = this;
    const nth = last.zxid === zxid && Number.isFinite(last.nth) ? last.nth + 1 : 0;
    const id = isGap ? endOfTransaction(Math.max(zxid, last.zxid)) : { zxid, nth };
    const bytes = eventBytes(id, json);
    this.#entries.push({ id, bytes, isGap, characters: json.length });
    this.#sizeBytes += bytes.length + ENTRY_OVERHEAD_BYTES;
    this.#characters += json.length;
    while (this.#entries.length > this.#limits.entries || this.#characters > this.#limits.characters)
      this.#dropOldest();
  }

  #dropOldest(): void {
    const entry = this.#entries.shift();
    if (entry === undefined) return;
    this.#first++;
    this.#characters -= entry.characters;
    this.#sizeBytes -= entry.bytes.length + ENTRY_OVERHEAD_BYTES;
    this.#since = entry.id;
  }

  /** Returns the entry at a position: undefined if it has not been added yet, or "missed" if it has been dropped. */
  at(position: number): Entry | "missed" | undefined {
    return position < this.#first ? "missed" : this.#entries[position - this.#first];
  }

  /** Returns the position of the first event after `id`, or undefined if events after `id` may have been dropped. */
  after(id: EventId): number | undefined {
    if (isAfter(this.#since, id)) return undefined;
    const index = this.#entries.findIndex((entry) => isAfter(entry.id, id));
    return index === -1 ? this.end : this.#first + index;
  }
}

/**
 * Encodes an event in the server-sent events format.
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
export function eventBytes(id: EventId, json: string): Uint8Array {
  // Avoid Buffer.from, because a small entry would keep an entire slab of Node's buffer pool in memory.
  return encoder.encode(`id: ${formatEventId(id)}\ndata: ${json}\n\n`);
}

/** Decodes an event encoded by `eventBytes`. */
export function eventOf({ bytes }: Entry): NodeEvent {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8");
  return JSON.parse(text.slice(text.indexOf("{")));
}

/** The last transaction of which a reader at this ID is sure to have all events. It may have stopped within a multi. */
export function lastCompleteZxid({ zxid, nth }: EventId): number {
  return Number.isFinite(nth) ? Math.max(0, zxid - 1) : zxid;
}

export function isAfter(a: EventId, b: EventId): boolean {
  return a.zxid > b.zxid || (a.zxid === b.zxid && a.nth > b.nth);
}

/** Parses "17.2", or "17" for the end of that transaction. Returns undefined for malformed text. */
export function parseEventId(text: string): EventId | undefined {
  const [, zxid, nth] = /^(\d{1,16})(?:\.(\d{1,9}))?$/.exec(text) ?? [];
  if (zxid === undefined) return undefined;
  return { zxid: Number(zxid), nth: nth === undefined ? Number.POSITIVE_INFINITY : Number(nth) };
}

export function formatEventId({ zxid, nth }: EventId): string {
  return Number.isFinite(nth) ? `${zxid}.${nth}` : String(zxid);
}
