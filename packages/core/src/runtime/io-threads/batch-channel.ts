import { freeMemory } from "../free-memory.ts";

/** The size of a batch's buffer. Larger data is split over several batches. */
export const BATCH_BYTES = 256 << 10;
/** The number of received buffers that each side keeps for its own batches. */
const MAX_SPARE_BUFFERS = 8;
/** A record starts with its kind (1 byte), a connection ID (4 bytes) and a size (4 bytes). */
const HEADER_BYTES = 9;
const RecordKind = { data: 0, confirmation: 1, message: 2 } as const;
type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

/** The unit of exchange between two threads. Its buffer is transferred, and its messages are cloned. */
export interface Batch<Message> {
  readonly buffer: ArrayBuffer;
  /** The number of bytes in use. */
  readonly length: number;
  /** One entry for each record of the kind `message`. */
  readonly messages: readonly Message[];
}

export interface BatchChannelOptions<Outgoing, Incoming> {
  /** A batch is posted early when it has this many records. Default: no limit. */
  readonly maxRecords?: number;
  /** Passes a batch to the other side's `receive`. */
  post(batch: Batch<Outgoing>): void;
  /** Calls back when the records that are being produced now should be posted. */
  defer(flush: () => void): void;
  /** Receives a connection's data. `bytes` is borrowed until the callback returns. */
  onData(id: number, bytes: Uint8Array): void;
  onConfirmation(id: number, sizeBytes: number): void;
  onMessage(message: Incoming): void;
}

/**
 * One end of the ordered channel between two threads. Posting a message costs about as much as a socket call, so the
 * records of all connections are collected in one buffer and posted together. The receiver reuses that buffer for a
 * batch in the other direction.
 *
 * The frequent records, data and confirmations, are binary. All others are ordinary objects.
 */
export class BatchChannel<Outgoing, Incoming> {
  readonly #options: BatchChannelOptions<Outgoing, Incoming>;
  readonly #spareBuffers: ArrayBuffer[] = [];
  #bytes = new Uint8Array(BATCH_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;
  #records = 0;
  #messages: Outgoing[] = [];
  #isFlushDue = false;

  constructor(options: BatchChannelOptions<Outgoing, Incoming>) {
    this.#options = options;
  }

  /** Sends a copy of `bytes`. */
  sendData(id: number, bytes: Uint8Array): void {
    const maxBytes = BATCH_BYTES - HEADER_BYTES;
    for (let at = 0; at < bytes.length; at += maxBytes) {
      const part = bytes.length <= maxBytes ? bytes : bytes.subarray(at, at + maxBytes);
      this.#beginRecord(RecordKind.data, id, part.length);
      this.#bytes.set(part, this.#length);
      this.#length += part.length;
    }
  }

  /** Tells the other side that `sizeBytes` of a connection's data have been passed on, so that it may send more. */
  sendConfirmation(id: number, sizeBytes: number): void {
    this.#beginRecord(RecordKind.confirmation, id, sizeBytes);
  }

  sendMessage(message: Outgoing): void {
    this.#beginRecord(RecordKind.message, 0, 0);
    this.#messages.push(message);
  }

  /** Passes each record of a batch to its callback. */
  receive({ buffer, length, messages }: Batch<Incoming>): void {
    const { onData, onConfirmation, onMessage } = this.#options;
    const view = new DataView(buffer);
    let messageIndex = 0;
    for (let at = 0; at < length;) {
      const kind = view.getUint8(at);
      const id = view.getInt32(at + 1, true);
      const size = view.getInt32(at + 5, true);
      const bodyAt = at + HEADER_BYTES;
      at = kind === RecordKind.data ? bodyAt + size : bodyAt;
      try {
        if (kind === RecordKind.data) onData(id, new Uint8Array(buffer, bodyAt, size));
        else if (kind === RecordKind.confirmation) onConfirmation(id, size);
        else onMessage(messages[messageIndex++] as Incoming);
      } catch (error) {
        throwLater(error);
      }
    }
    if (buffer.byteLength < BATCH_BYTES) return;
    if (this.#spareBuffers.length < MAX_SPARE_BUFFERS) this.#spareBuffers.push(buffer);
    else freeMemory(new Uint8Array(buffer));
  }

  #beginRecord(kind: RecordKind, id: number, size: number): void {
    const bodyBytes = kind === RecordKind.data ? size : 0;
    const isFull = this.#length + HEADER_BYTES + bodyBytes > BATCH_BYTES;
    if (isFull || this.#records === this.#options.maxRecords) this.#post();
    this.#records++;
    const at = this.#length;
    this.#view.setUint8(at, kind);
    this.#view.setInt32(at + 1, id, true);
    this.#view.setInt32(at + 5, size, true);
    this.#length = at + HEADER_BYTES;
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#options.defer(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false;
    if (this.#length > 0) this.#post();
  };

  #post(): void {
    const batch = { buffer: this.#takeBuffer(), length: this.#length, messages: this.#messages };
    this.#length = 0;
    this.#records = 0;
    this.#messages = [];
    this.#options.post(batch);
  }

  /**
   * Returns a buffer with the current records. A stalled receiver returns no buffers, and small batches are then copied,
   * so that each batch that waits for it takes at most twice the size of its records.
   */
  #takeBuffer(): ArrayBuffer {
    const { buffer } = this.#bytes;
    const spare = this.#spareBuffers.pop();
    if (spare === undefined && this.#length < BATCH_BYTES / 2) return buffer.slice(0, this.#length);
    this.#bytes = new Uint8Array(spare ?? new ArrayBuffer(BATCH_BYTES));
    this.#view = new DataView(this.#bytes.buffer);
    return buffer;
  }
}

/**
 * Makes an error an uncaught exception without abandoning the batch. If the process survives the exception, the other
 * connections in the batch must not lose data.
 */
function throwLater(error: unknown): void {
  process.nextTick(() => {
    throw error;
  });
}
