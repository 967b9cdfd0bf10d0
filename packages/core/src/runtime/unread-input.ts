import type { Readable } from "node:stream";

export interface UnreadInputOptions {
  /** The largest chunk that the reader gets. Default: no limit. */
  readonly maxChunkBytes?: number;
  /** The source is paused while the buffer holds at least this much. */
  readonly pauseBytes: number;
  /** The stream is destroyed if the source, although paused, fills the buffer beyond this. */
  readonly maxBytes: number;
  /**
   * Calls back when it is the turn of the next chunk, or of the end. Default: they are passed on as soon as the reader takes them.
   */
  readonly awaitTurn?: (callback: () => void) => void;
  /** Called when the capacity of the buffer has changed. It is 0 while the buffer is empty. */
  readonly onResize: (capacityBytes: number) => void;
}

/** The free space that the buffer gets when it grows. Its capacity is at most `maxBytes` plus this. */
const GROWTH_BYTES = 8 << 10;
const EMPTY: Buffer = Buffer.alloc(0);

/**
 * Keeps the unread input of a stream in one buffer of bounded size. The stream itself then holds at most one chunk.
 *
 * A stream limits the bytes that it buffers, but not the chunks, and each chunk costs about 200 bytes. A remote party that
 * sends one byte at a time could therefore make every stream hold megabytes.
 */
export class UnreadInput {
  readonly #stream: Readable;
  readonly #options: UnreadInputOptions;
  readonly #pushToStream: (chunk: Buffer | null) => boolean;
  readonly #restartSource: (size: number) => void;
  /** The unread bytes, followed by free space. */
  #buffer = EMPTY;
  #unreadBytes = 0;
  #capacityBytes = 0;
  #reportedBytes = 0;
  #hasEnded = false;
  #isEndUnread = false;
  #turn: "none" | "awaited" | "granted" = "none";

  private constructor(stream: Readable, options: UnreadInputOptions) {
    this.#stream = stream;
    this.#options = options;
    this.#pushToStream = stream.push.bind(stream);
    this.#restartSource = stream._read.bind(stream);
  }

  /** Places the buffer between `stream` and its source, which calls `push` and is restarted by `_read`. */
  static attachTo(stream: Readable, options: UnreadInputOptions): void {
    const input = new UnreadInput(stream, options);
    stream.push = (chunk: Buffer | null) => {
      if (chunk === null) input.#hasEnded = input.#isEndUnread = true;
      else input.#append(chunk);
      return input.#deliver();
    };
    stream._read = (size) => {
      if (input.#deliver()) input.#restartSource(size);
    };
  }

  #append(chunk: Buffer): void {
    const totalBytes = this.#unreadBytes + chunk.length;
    if (totalBytes > this.#options.maxBytes) return void this.#stream.destroy();
    if (totalBytes <= this.#buffer.length) {
      chunk.copy(this.#buffer, this.#unreadBytes);
    } else {
      const unread = this.#buffer.subarray(0, this.#unreadBytes);
      this.#buffer = unread.length === 0 ? chunk : Buffer.concat([unread, chunk], totalBytes + GROWTH_BYTES);
      this.#capacityBytes = this.#buffer.length;
    }
    this.#unreadBytes = totalBytes;
  }

  /** Returns whether one chunk may be passed on now. If not, delivery continues at its turn. */
  #takeTurn(): boolean {
    const { awaitTurn } = this.#options;
    if (awaitTurn === undefined) return true;
    if (this.#turn === "granted") {
      this.#turn = "none";
      return true;
    }
    if (this.#turn === "none") awaitTurn(this.#onTurn);
    this.#turn = "awaited";
    return false;
  }

  readonly #onTurn = (): void => {
    const stream = this.#stream;
    this.#turn = "granted";
    const mayContinue = this.#deliver();
    if (this.#turn === "granted") this.#turn = "none";
    if (mayContinue && !stream.destroyed && !this.#hasEnded) this.#restartSource(stream.readableHighWaterMark);
  };

  /** Passes on as much as the reader takes. Returns whether the source may continue. */
  #deliver(): boolean {
    const stream = this.#stream;
    const { maxChunkBytes = Number.POSITIVE_INFINITY, pauseBytes, onResize } = this.#options;
    while (this.#unreadBytes > 0 && stream.readableLength === 0 && !stream.destroyed && this.#takeTurn()) {
      const chunk = this.#buffer.subarray(0, Math.min(this.#unreadBytes, maxChunkBytes));
      this.#unreadBytes -= chunk.length;
      this.#buffer = this.#unreadBytes === 0 ? EMPTY : this.#buffer.subarray(chunk.length);
      // A view that stays in the stream would keep its whole buffer alive.
      const mustCopy = stream.readableFlowing !== true && chunk.length < this.#capacityBytes;
      this.#pushToStream(mustCopy ? Buffer.from(chunk) : chunk);
    }
    if (this.#unreadBytes > 0) {
      // A stream does not call `_read` again before the next push. An empty chunk counts as one.
      this.#pushToStream(EMPTY);
    } else {
      this.#capacityBytes = 0;
      if (this.#isEndUnread && this.#takeTurn()) {
        this.#isEndUnread = false;
        this.#pushToStream(null);
      }
    }
    if (this.#capacityBytes !== this.#reportedBytes) {
      this.#reportedBytes = this.#capacityBytes;
      onResize(this.#capacityBytes);
    }
    return this.#unreadBytes < pauseBytes;
  }
}
