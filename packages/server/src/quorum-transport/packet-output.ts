import { Fifo, unreachable } from "@vivarium/core/base";
import { BufferPool, Writer } from "@vivarium/core/jute";
import { type BorrowedPacket, QuorumPacket, type SnapshotSource } from "@vivarium/core/protocol";
import { type Clock, type Connection, freeMemory } from "@vivarium/core/runtime";
import { snapshotStream } from "./snapshot-stream.ts";

const FIRST_OUTPUT_BYTES = 4096;
/**
 * A buffer that has grown beyond this size is released after it is sent. The proposals of a busy event-loop turn fit in
 * it.
 */
const MAX_RETAINED_OUTPUT_BYTES = 2 << 20;
/** A batch of this size is written or queued as one chunk, so a long queue has little memory overhead. */
const CHUNK_BYTES = 1 << 20;
/**
 * Sent chunks are pooled for reuse up to this total size. The others are freed explicitly, because garbage collection
 * would free them too late.
 */
const POOL_BYTES = 3 << 20;

interface Chunk {
  readonly memory: Uint8Array;
  readonly length: number;
}

interface RunningSnapshot {
  readonly slices: Generator<Uint8Array, void, void>;
  readonly source: SnapshotSource;
  /** The slices of the current event-loop turn. */
  gathered: Writer;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * The ordered output of a connection between leader and learner. Packets are batched and written once per event-loop
 * turn. Snapshots are written in slices, with backpressure. Packets sent during a snapshot are queued behind it.
 */
export class PacketOutput {
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #pool = new BufferPool(POOL_BYTES, freeMemory);
  /**
   * Complete packets that wait for the connection to drain or for a snapshot. They are written before those in `#out`.
   */
  readonly #chunks = new Fifo<Chunk>();
  #chunkBytes = 0;
  /**
   * The buffer of the write that caused backpressure. The connection reads from this buffer until it drains, so it must
   * not be reused before then.
   */
  #bufferInFlight: Uint8Array | null = null;
  #out = new Writer(FIRST_OUTPUT_BYTES, 0, this.#pool);
  #snapshot: RunningSnapshot | null = null;
  #flushIsDue = false;
  #sliceIsDue = false;
  /** True while the connection signals backpressure. */
  #isBlocked = false;
  #isEnded = false;
  /** See `PacketStream.packetBytes` and `PacketStream.snapshotBytes`. */
  packetBytes = 0;
  snapshotBytes = 0;
  /** When the peer last read queued data, in monotonic milliseconds. */
  drainedMs = Number.NEGATIVE_INFINITY;
  /** See `PacketStream.onWrite`. */
  onWrite: ((packets: number, waitedMs: number) => void) | null = null;
  /** The packets queued since the queue was last empty, and when the first of them was queued. */
  #queuedPackets = 0;
  #queuedSinceMs = 0;

  constructor(connection: Connection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
    connection.onDrain = () => {
      this.#isBlocked = false;
      this.drainedMs = clock.monotonicMs();
      if (this.#bufferInFlight !== null && connection.bufferedBytes === 0) this.#pool.release(this.#bufferInFlight);
      this.#bufferInFlight = null;
      this.#continueWriting();
    };
  }

  /** The number of unsent bytes. */
  get queuedBytes(): number {
    return this.#chunkBytes + this.#out.length + this.#connection.bufferedBytes;
  }

  send(packet: BorrowedPacket): void {
    if (this.#isEnded) return;
    const start = this.#out.length;
    QuorumPacket.write(this.#out, packet);
    this.packetBytes += this.#out.length - start;
    if (this.onWrite !== null && this.#queuedPackets++ === 0) this.#queuedSinceMs = this.#clock.monotonicMs();
    if (this.#out.length >= CHUNK_BYTES) this.#writeOrQueue();
    if (this.#flushIsDue) return;
    this.#flushIsDue = true;
    this.#clock.defer(() => {
      this.#flushIsDue = false;
      this.flush();
    });
  }

  /** Writes the batched packets now instead of at the end of the event-loop turn. */
  flush(): void {
    if (this.#snapshot === null && !this.#isBlocked && !this.#isEnded) this.#write();
  }

  #writeOrQueue(): void {
    this.flush();
    const out = this.#out;
    const { length } = out;
    if (length === 0) return;
    const memory = this.#pool.acquire(length);
    memory.set(out.written());
    this.#chunks.push({ memory, length });
    this.#chunkBytes += length;
    out.reset();
  }

  /** Writes queued packets until the connection blocks, or with `isForced` all of them. */
  #write(isForced = false): void {
    for (let chunk = this.#chunks.shift(); chunk !== undefined; chunk = this.#chunks.shift()) {
      const { memory, length } = chunk;
      this.#chunkBytes -= length;
      if (this.#writeToConnection(memory.subarray(0, length), memory)) this.#pool.release(memory);
      if (this.#isBlocked && !isForced) return;
    }
    if (this.#queuedPackets > 0) this.onWrite?.(this.#queuedPackets, this.#clock.monotonicMs() - this.#queuedSinceMs);
    this.#queuedPackets = 0;
    const out = this.#out;
    if (out.length === 0) return;
    if (this.#writeToConnection(out.written(), out.bytes) && out.bytes.length <= MAX_RETAINED_OUTPUT_BYTES) out.reset();
    else this.#out = new Writer(0, Math.min(out.bytes.length, CHUNK_BYTES), this.#pool);
  }

  /**
   * Writes `bytes`, which is a view of `memory`, to the connection.
   *
   * @returns whether the operating system has taken all bytes, so that `memory` may be overwritten
   */
  #writeToConnection(bytes: Uint8Array, memory: Uint8Array): boolean {
    this.#isBlocked = !this.#connection.write(bytes);
    if (this.#connection.bufferedBytes === 0) return true;
    if (this.#isBlocked) this.#bufferInFlight = memory;
    return false;
  }

  /** Streams a snapshot after all packets sent so far, and closes `source`. Rejects if the connection ends first. */
  sendSnapshot(source: SnapshotSource): Promise<void> {
    if (this.#isEnded || this.#snapshot !== null) {
      source.close();
      return Promise.reject(new Error(this.#isEnded ? "the connection is closed" : "a snapshot is being sent already"));
    }
    this.#write(true);
    return new Promise((resolve, reject) => {
      this.#snapshot = { slices: snapshotStream(source), source, gathered: new Writer(), resolve, reject };
      this.#continueWriting();
    });
  }

  #continueWriting(): void {
    if (this.#isBlocked || this.#isEnded) return;
    if (this.#snapshot === null) return this.#write();
    if (this.#sliceIsDue) return;
    this.#sliceIsDue = true;
    const deferredMs = this.#clock.monotonicMs();
    this.#clock.defer(() => {
      this.#sliceIsDue = false;
      if (!this.#isBlocked && this.#snapshot !== null) this.#sendSlices(this.#snapshot, deferredMs);
    });
  }

  /**
   * Writes the slices of one event-loop turn: at least one, and more for as long as other work has taken since
   * `deferredMs`. The snapshot thus gets up to half of a busy server's time. With one slice per turn, its rate would
   * fall with the load, and the queue behind it would grow for longer.
   */
  #sendSlices(snapshot: RunningSnapshot, deferredMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.drainedMs = nowMs;
    // The connection may still be reading the previous slices.
    if (this.#connection.bufferedBytes > 0) snapshot.gathered = new Writer();
    try {
      const isComplete = this.#gatherSlices(snapshot, nowMs + (nowMs - deferredMs));
      const { gathered } = snapshot;
      this.snapshotBytes += gathered.length;
      if (gathered.length > 0) this.#isBlocked = !this.#connection.write(gathered.written());
      if (isComplete) this.#finishSnapshot().resolve();
    } catch (error) {
      this.#finishSnapshot().reject(error as Error);
      throw error;
    }
    this.#continueWriting();
  }

  /** @returns whether the snapshot is complete */
  #gatherSlices({ slices, gathered }: RunningSnapshot, untilMs: number): boolean {
    gathered.reset();
    for (let slice = slices.next(); !slice.done; slice = slices.next()) {
      gathered.raw(slice.value);
      // An empty slice means that the source has only skipped nodes.
      const isFull = slice.value.length === 0 || gathered.length >= CHUNK_BYTES;
      if (isFull || this.#clock.monotonicMs() >= untilMs) return false;
    }
    return true;
  }

  #finishSnapshot(): RunningSnapshot {
    const snapshot = this.#snapshot ?? unreachable("a snapshot is in progress when it ends");
    this.#snapshot = null;
    snapshot.source.close();
    return snapshot;
  }

  /** Writes the pending packets, unless they are queued behind a snapshot, and stops all further output. */
  end(reason: string): void {
    if (this.#isEnded) return;
    if (this.#snapshot === null) this.#write(true);
    this.#isEnded = true;
    if (this.#snapshot !== null) this.#finishSnapshot().reject(new Error(reason));
    this.discard();
  }

  /**
   * Frees the packets not yet written to the connection. The caller must call `end` next, because the stream now has a
   * gap.
   */
  discard(): void {
    for (let chunk = this.#chunks.shift(); chunk !== undefined; chunk = this.#chunks.shift()) freeMemory(chunk.memory);
    this.#chunkBytes = 0;
    this.#out.reset();
  }
}
