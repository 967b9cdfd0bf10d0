import type { InputQueue } from "./input-queue.ts";

/** The source continues while fewer bytes than this wait, so that the end of a short stream is noticed early. */
const READ_AHEAD_BYTES = 4 << 10;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** The consumer of a {@link PacedInput}. */
export interface InputReader {
  /** The queue in which the next part waits for its turn. */
  readonly queue: InputQueue;
  /** Whether new input may be read at once if the turn has time, instead of always waiting in the queue. */
  readonly readsAtOnce: boolean;
  /** While this is false, nothing is delivered. Call `PacedInput.wake` when it changes to true. */
  readonly isReady: boolean;
  /** Processes a bounded part at the start of `bytes`, which are borrowed. Returns its length. */
  readPart(bytes: Uint8Array): number;
  /** Called after the last part, if the source has ended. */
  readEnd(): void;
  /** Restarts the source after `receive` has returned false. */
  unpauseSource(): void;
}

/**
 * Passes the input of one connection to its reader in parts, as an {@link InputQueue} has time for them. It keeps at
 * most one read from the source, plus 4 KiB.
 */
export class PacedInput {
  readonly #address: string;
  readonly #reader: InputReader;
  #unread = NO_BYTES;
  /** Whether `#unread` is a part of the caller's chunk, which may lie in a large buffer that all connections share. */
  #isBorrowed = false;
  /** The queue in which this input is waiting. */
  #queue: InputQueue | null = null;
  #state: "open" | "ended" | "closed" = "open";
  #isSourcePaused = false;

  /** @param address the remote address; addresses share the queue's time equally */
  constructor(address: string, reader: InputReader) {
    this.#address = address;
    this.#reader = reader;
  }

  /** The memory that the unread input occupies. */
  get heldBytes(): number {
    return this.#isBorrowed ? 0 : this.#unread.buffer.byteLength;
  }

  /** Accepts a borrowed chunk. Returns false if the source must pause until `unpauseSource`. */
  receive(chunk: Uint8Array): boolean {
    if (this.#state !== "open") return true;
    const reader = this.#reader;
    let earlier = this.#unread;
    let rest = chunk;
    if (earlier.length === 0) {
      this.#unread = chunk;
      this.#isBorrowed = true;
      while (this.#unread.length > 0 && reader.readsAtOnce && reader.isReady && reader.queue.runNow(this.#readPart));
      if (this.#unread.length === 0) return true;
      [earlier, rest] = [NO_BYTES, this.#unread];
    }
    this.#unread = new Uint8Array(earlier.length + rest.length);
    this.#isBorrowed = false;
    this.#unread.set(earlier);
    this.#unread.set(rest, earlier.length);
    this.wake();
    this.#isSourcePaused = this.#unread.length >= READ_AHEAD_BYTES;
    return !this.#isSourcePaused;
  }

  receiveEnd(): void {
    if (this.#state !== "open") return;
    this.#state = "ended";
    this.wake();
  }

  /**
   * Continues in a later turn, if there is something to deliver and the reader is ready.
   * @param goesFirst whether the next part goes before those of other connections
   */
  wake(goesFirst = false): void {
    if (this.#queue !== null || (this.#unread.length === 0 && this.#state !== "ended") || !this.#reader.isReady) return;
    this.#queue = this.#reader.queue;
    if (goesFirst) this.#queue.pushFirst(this.#step);
    else this.#queue.push(this.#address, this.#step);
  }

  /** Discards the unread input and all that follows. */
  close(): void {
    this.#state = "closed";
    this.#unread = NO_BYTES;
    this.#queue?.delete(this.#address, this.#step);
  }

  readonly #readPart = (): void => {
    const bytes = this.#unread;
    const length = this.#reader.readPart(bytes);
    this.#unread = length === bytes.length || this.#state === "closed" ? NO_BYTES : bytes.subarray(length);
  };

  readonly #step = (): void => {
    if (this.#reader.isReady) {
      if (this.#unread.length > 0) this.#readPart();
      else if (this.#state === "ended") {
        this.#state = "closed";
        this.#reader.readEnd();
      }
    }
    this.#queue = null;
    this.wake();
    if (!this.#isSourcePaused || this.#unread.length > 0 || this.#state !== "open") return;
    this.#isSourcePaused = false;
    this.#reader.unpauseSource();
  };
}
