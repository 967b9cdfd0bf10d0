import { Writer } from "@vivarium/core/jute";
import { REPLY_HEADER_BYTES } from "@vivarium/core/protocol";
import type { Connection } from "@vivarium/core/runtime";
import type { ConnectionStats, ServerStats } from "../metrics/index.ts";
import { outputMemory } from "./buffer-pools.ts";
import { RESERVED_XID_REST, withSignOf } from "./long-xids.ts";
import { SMALL_OUTPUT_BYTES } from "./unsent-output.ts";

/** The parts of the server that a send buffer uses. */
export interface SendBufferHost {
  /** Schedules a flush at the end of this turn. */
  needsFlush(sendBuffer: SendBuffer): void;
  readonly stats: ServerStats;
}

/** Above this much unsent output the server stops reading a connection until its client has caught up. */
const OUTPUT_HIGH_WATER_BYTES = 1 << 20;
/** Above this much unsent output, the next watch event closes the connection. */
export const OUTPUT_LIMIT_BYTES = 64 << 20;
const REPLY_START_BYTES = 4 + REPLY_HEADER_BYTES;
/** Node.js's overhead for each write that is queued in a socket. */
const WRITE_OVERHEAD_BYTES = 256;
/** Enough for the replies to a ping and to setData. The buffer of a client that reads grows as needed. */
const FIRST_OUTPUT_BYTES = 128;
/** A buffer that has grown beyond this is returned to the pool once it is sent, so that idle connections stay small. */
const KEPT_OUTPUT_BYTES = 4 << 10;
/** Up to this size, growing a kept buffer again costs less than a new writer that grows in one step. */
const REGROWN_OUTPUT_BYTES = 64 << 10;
/** A connection whose buffer had to grow again this often is busy, and keeps it. */
const BUSY_GROWTH_COUNT = 8;
/**
 * A connection is no longer busy after a reply without a body, as to a ping, or after this many small writes in a row. A
 * client that polls sends no pings.
 */
const QUIET_WRITE_COUNT = 16;

export interface SendBufferOptions {
  readonly socket: Connection;
  readonly host: SendBufferHost;
  readonly stats: ConnectionStats;
  /** Notified when the memory use may have changed. It may call `shed`. */
  readonly memory: { update(): void };
}

/**
 * The output of one connection. Replies, watch events and other packets are appended to one buffer, which is passed to
 * the socket in one write per event-loop turn. Nothing is written after `close`.
 *
 *   beginReply ─► body, into `out` ─► finishReply ─┐
 *   append ────────────────────────────────────────┴─► OutputQueue ─► flush ─► socket ─► releaseSent
 */
export class SendBuffer {
  readonly #socket: Connection;
  readonly #host: SendBufferHost;
  readonly #stats: ConnectionStats;
  #out = new Writer(FIRST_OUTPUT_BYTES, 0, outputMemory);
  /** Buffers that the socket may not have sent yet, oldest first. `end` is `#queuedBytes` after that buffer. */
  readonly #buffersInSocket: { readonly bytes: Uint8Array; readonly end: number }[] = [];
  #queuedBytes = 0;
  #releasedBytes = 0;
  /** True while this buffer is in the `OutputQueue`. */
  #isQueued = false;
  #isClosed = false;
  readonly #memory: SendBufferOptions["memory"];
  /** The capacity of `#out` when `#memory` was last notified. */
  #reportedBytes = FIRST_OUTPUT_BYTES;
  #socketBytes = 0;
  #growthCount = 0;
  #smallWriteCount = 0;
  /** The additional size of each header: 4 with 64-bit xids, otherwise 0. */
  #extraXidBytes = 0;
  /** The `xidRest` of the request that was read last. Replies that bypass the pending requests answer that one. */
  latestXidRest = 0;

  constructor({ socket, host, stats, memory }: SendBufferOptions) {
    this.#memory = memory;
    this.#socket = socket;
    this.#host = host;
    this.#stats = stats;
  }

  /** The writer for reply bodies. `flush` may replace it. */
  get out(): Writer {
    return this.#out;
  }

  /** The memory that the socket still holds. */
  get socketBytes(): number {
    return this.#socketBytes;
  }

  /** The total size of the writes that the socket did not send at once. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** How many of `queuedBytes` the socket is known to have sent. */
  get releasedBytes(): number {
    return this.#releasedBytes;
  }

  /** Whether the request and reply headers of this connection have 64-bit xids. */
  get hasLongXids(): boolean {
    return this.#extraXidBytes !== 0;
  }

  /** Switches to 64-bit xids. Called during the handshake. */
  useLongXids(): void {
    this.#extraXidBytes = 4;
  }

  /** Reserves space for a reply's length and header. Append the body to `out`, then call `finishReply`. */
  beginReply(): number {
    return this.#out.claim(REPLY_START_BYTES + this.#extraXidBytes);
  }

  /**
   * Completes the reply that starts at offset `at`. The body of an error reply is discarded. This is a hot path, so the
   * header is passed as plain numbers to avoid an allocation.
   */
  finishReply(at: number, xid: number, zxid: number, err: number, xidRest: number): void {
    const out = this.#out;
    const extra = this.#extraXidBytes;
    if (err !== 0) out.truncate(at + extra + REPLY_START_BYTES);
    out.setSize(at);
    if (extra === 0) out.setInt(at + 4, xid);
    else this.#setLongXid(at + 4, xid, xidRest);
    out.setNumber(at + extra + 8, zxid);
    out.setInt(at + extra + 16, err);
    this.#stats.sent++;
    this.#host.stats.recordResponse(out.length - at - 4);
    this.#scheduleFlush();
  }

  #setLongXid(at: number, xid: number, xidRest: number): void {
    this.#out.setInt(at, withSignOf(xidRest, xid));
    this.#out.setInt(at + 4, withSignOf(xid, xidRest));
  }

  /** Answers the request that was read last, without a body. */
  reply(reply: { xid: number; zxid: number; err: number }): void {
    if (this.#isClosed) return;
    this.finishReply(this.beginReply(), reply.xid, reply.zxid, reply.err, this.latestXidRest);
  }

  /** Answers the request that was read last with an error that, unusually, has a body. */
  replyWithBody(reply: { xid: number; zxid: number; err: number }, body: Uint8Array): void {
    if (this.#isClosed) return;
    const out = this.#out;
    const at = this.beginReply();
    const errAt = out.length - 4;
    out.raw(body);
    this.finishReply(at, reply.xid, reply.zxid, 0, this.latestXidRest);
    // Finishing the reply can shed this connection, which replaces the writer.
    if (out === this.#out) out.setInt(errAt, reply.err);
  }

  /** Sends a packet that is neither a reply nor an event: a ConnectResponse or the response to a four-letter word. */
  send(packet: Uint8Array): void {
    if (this.#isClosed) return;
    this.append(packet);
    this.#stats.sent++;
    this.#host.stats.sent++;
  }

  /** Sends a watch event, given as a frame with a 32-bit xid. */
  notify(packet: Uint8Array): void {
    if (this.#extraXidBytes === 0) this.append(packet);
    else this.#appendWidened(packet);
    this.#stats.sent++;
    this.#host.stats.recordWatchEvent(packet.length - 4 + this.#extraXidBytes);
  }

  #appendWidened(event: Uint8Array): void {
    if (this.#isClosed) return;
    this.#out.int(event.length);
    this.#out.int(RESERVED_XID_REST);
    this.append(event.subarray(4));
  }

  /** Appends part of a packet. The last part is passed to `send`. */
  append(packet: Uint8Array): void {
    if (this.#isClosed) return;
    this.#out.raw(packet);
    this.#scheduleFlush();
  }

  #reportMemory(): void {
    this.#reportedBytes = this.#out.bytes.length;
    this.#memory.update();
  }

  #scheduleFlush(): void {
    if (this.#out.bytes.length !== this.#reportedBytes) this.#reportMemory();
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#host.needsFlush(this);
  }

  /** Hands everything produced so far to the socket in one write. */
  flush(): void {
    this.#isQueued = false;
    const out = this.#out;
    const socket = this.#socket;
    if (out.length === 0 || this.#isClosed) return;
    // A socket emits a drain event only after exceeding its high-water mark. Smaller delayed writes are detected here.
    // So is the progress of a socket that never drains because more output keeps coming, as is usual with I/O threads.
    if (this.#buffersInSocket.length > 0) this.#releaseUpTo(this.#queuedBytes - socket.bufferedBytes);
    // Updating the memory charge can shed this connection, which schedules `out` to be freed.
    if (this.#isClosed) return;
    socket.write(out.written());
    // Bytes that the kernel has accepted can be overwritten. Otherwise the socket still reads from this buffer.
    const isSent = socket.bufferedBytes === 0;
    if (out.length > KEPT_OUTPUT_BYTES) {
      this.#smallWriteCount = 0;
    } else if (
      this.#growthCount > 0 &&
      (++this.#smallWriteCount >= QUIET_WRITE_COUNT || out.length === REPLY_START_BYTES + this.#extraXidBytes)
    ) {
      this.#growthCount = 0;
    }
    if (
      isSent &&
      out.bytes.length <= (this.#growthCount < BUSY_GROWTH_COUNT ? KEPT_OUTPUT_BYTES : REGROWN_OUTPUT_BYTES)
    ) {
      out.reset();
    } else if (isSent && out.bytes.length <= REGROWN_OUTPUT_BYTES) {
      this.#growthCount++;
      outputMemory.release(out.bytes);
      out.moveTo(outputMemory.acquire(KEPT_OUTPUT_BYTES));
    } else {
      this.#queuedBytes += out.length;
      this.#keepUntilSent(out.bytes);
      // Start small, but if the buffer has to grow, grow it straight to the size of the last output.
      this.#out = new Writer(FIRST_OUTPUT_BYTES, Math.min(out.length, OUTPUT_HIGH_WATER_BYTES), outputMemory);
    }
    if (isSent && this.#buffersInSocket.length > 0) this.releaseSent();
    else this.#reportMemory();
  }

  /** Returns the buffers to the pool once the socket has sent them all. */
  releaseSent(): void {
    this.#releaseUpTo(this.#queuedBytes);
  }

  #keepUntilSent(bytes: Uint8Array): void {
    this.#buffersInSocket.push({ bytes, end: this.#queuedBytes });
    this.#socketBytes += bytes.length + WRITE_OVERHEAD_BYTES;
  }

  /** Returns the buffers to the pool that lie within the first `sentBytes` of `queuedBytes`. */
  #releaseUpTo(sentBytes: number): void {
    let count = 0;
    for (const { bytes, end } of this.#buffersInSocket) {
      if (end > sentBytes) break;
      this.#socketBytes -= bytes.length + WRITE_OVERHEAD_BYTES;
      this.#releasedBytes = end;
      outputMemory.release(bytes);
      count++;
    }
    this.#buffersInSocket.splice(0, count);
    this.#reportMemory();
  }

  /**
   * Returns the size of the output that has not been sent. This runs for every request, so it queries the socket only
   * if the socket still holds a buffer.
   */
  #unsentBytes(): number {
    return this.#out.length + (this.#buffersInSocket.length === 0 ? 0 : this.#socket.bufferedBytes);
  }

  /**
   * Whether unsent output is above the high-water mark, so that the connection needs backpressure. It tries a flush
   * first, because output that the socket accepts at once causes no drain event to unpause on.
   */
  needsBackpressure(isMemoryShort = false): boolean {
    const highWaterBytes = isMemoryShort ? SMALL_OUTPUT_BYTES : OUTPUT_HIGH_WATER_BYTES;
    if (this.#unsentBytes() <= highWaterBytes) return false;
    this.flush();
    return this.#unsentBytes() > highWaterBytes;
  }

  /** Whether unsent output exceeds the hard limit. */
  get isOverLimit(): boolean {
    return this.#unsentBytes() > OUTPUT_LIMIT_BYTES;
  }

  /** Flushes pending output and ignores later writes. */
  close(): void {
    this.flush();
    this.#isClosed = true;
  }

  /**
   * Drops all output and ignores later writes. The socket may still read the buffers, so `releaseSent` frees them after
   * it has closed.
   */
  shed(): void {
    this.#isClosed = true;
    this.#keepUntilSent(this.#out.bytes);
    this.#out = new Writer(FIRST_OUTPUT_BYTES);
  }

  /** Discards unflushed output. */
  discard(): void {
    this.#out.reset();
  }
}
