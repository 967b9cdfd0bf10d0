/**
 * What is to be sent to one client: replies, events and answers of any kind, one behind the other in one memory, which
 * the socket gets in one write for all that a turn produced. Nothing is written after `close`.
 *
 *   beginReply ─► body, into `out` ─► finishReply ─┐
 *   append ────────────────────────────────────────┴─► OutputQueue ─► flush ─► socket ─► taken
 */
import { SpareMemory, Writer } from "@vivarium/core/jute";
import { REPLY_HEADER_BYTES } from "@vivarium/core/protocol";
import { type Connection, freeMemory } from "@vivarium/core/runtime";
import type { ConnectionFigures } from "../metrics/connection-figures.ts";
import type { ServerStats } from "../metrics/server-stats.ts";

/** What an outlet needs of its server. */
export interface OutletHost {
  /** The outlet has bytes to send at the end of this turn. */
  needsFlush(outlet: Outlet): void;
  readonly stats: ServerStats;
}

/** Above this much unsent output the server stops reading a connection until its client has caught up. */
const OUTPUT_HIGH_WATER_BYTES = 1 << 20;
/** Above this much unsent output a connection that is due another watch event is closed instead. */
const OUTPUT_LIMIT_BYTES = 64 << 20;
const REPLY_START_BYTES = 4 + REPLY_HEADER_BYTES;
/** What Node.js keeps for each write that waits in a socket, besides its bytes. */
const WRITE_OVERHEAD_BYTES = 256;
const FIRST_OUTPUT_BYTES = 512;
/** An output buffer that has grown beyond this is given back once it is sent. */
const KEPT_OUTPUT_BYTES = 64 << 10;

/** For the outputs of all connections. */
const outputMemory = new SpareMemory(16 << 20, freeMemory);

export interface OutletOptions {
  readonly socket: Connection;
  readonly host: OutletHost;
  readonly figures: ConnectionFigures;
  /** Is told when the outlet's memory may have grown or shrunk. It may call `shed`. */
  readonly memory: { update(): void };
}

export class Outlet {
  readonly #socket: Connection;
  readonly #host: OutletHost;
  readonly #figures: ConnectionFigures;
  #out = new Writer(FIRST_OUTPUT_BYTES, 0, outputMemory);
  /** The memory of outputs that the socket has perhaps not taken yet. */
  readonly #given: Uint8Array[] = [];
  /** Set while this outlet stands in the server's list of those to flush. */
  #isDue = false;
  #isClosed = false;
  readonly #memory: OutletOptions["memory"];
  /** The capacity of `#out` when `#memory` was last told. */
  #reportedBytes = FIRST_OUTPUT_BYTES;
  #socketBytes = 0;

  constructor({ socket, host, figures, memory }: OutletOptions) {
    this.#memory = memory;
    this.#socket = socket;
    this.#host = host;
    this.#figures = figures;
  }

  /** Where a reply's body is appended; another one after each `flush`. */
  get out(): Writer {
    return this.#out;
  }

  /** The memory that the socket still holds. */
  get socketBytes(): number {
    return this.#socketBytes;
  }

  /** Leaves room for a reply's length and header; the body is appended to `out` before `finishReply`. */
  beginReply(): number {
    return this.#out.claim(REPLY_START_BYTES);
  }

  /**
   * Completes the reply begun at `at`. A reply with an error carries no body, whatever was appended. Every request ends
   * here, so its header comes as plain numbers and makes no object.
   */
  finishReply(at: number, xid: number, zxid: number, err: number): void {
    const out = this.#out;
    if (err !== 0) out.truncate(at + REPLY_START_BYTES);
    out.setSize(at);
    out.setInt(at + 4, xid);
    out.setNumber(at + 8, zxid);
    out.setInt(at + 16, err);
    this.#figures.sent++;
    this.#host.stats.response(out.length - at - 4);
    this.#wantFlush();
  }

  reply(reply: { xid: number; zxid: number; err: number }): void {
    if (this.#isClosed) return;
    this.finishReply(this.beginReply(), reply.xid, reply.zxid, reply.err);
  }

  /** Sends a packet that is neither reply nor event: the answer to a ConnectRequest or to a four-letter word. */
  send(packet: Uint8Array): void {
    if (this.#isClosed) return;
    this.append(packet);
    this.#figures.sent++;
    this.#host.stats.sent++;
  }

  /** Sends a watch event. */
  notify(packet: Uint8Array): void {
    this.append(packet);
    this.#figures.sent++;
    this.#host.stats.watchEvent(packet.length - 4);
  }

  /** Sends a part of a packet that `send` will end. */
  append(packet: Uint8Array): void {
    if (this.#isClosed) return;
    this.#out.raw(packet);
    this.#wantFlush();
  }

  #report(): void {
    this.#reportedBytes = this.#out.bytes.length;
    this.#memory.update();
  }

  #wantFlush(): void {
    if (this.#out.bytes.length !== this.#reportedBytes) this.#report();
    if (this.#isDue) return;
    this.#isDue = true;
    this.#host.needsFlush(this);
  }

  /** Hands everything produced so far to the socket in one write. */
  flush(): void {
    this.#isDue = false;
    const out = this.#out;
    const socket = this.#socket;
    if (out.length === 0 || this.#isClosed) return;
    // A socket tells of a drain only if it was given too much; what it took late without a word shows here.
    if (this.#given.length > 0 && socket.bufferedBytes === 0) this.taken();
    // The charge in `taken` can shed this connection, which hands `out` over to be freed.
    if (this.#isClosed) return;
    socket.write(out.written());
    // What the kernel has taken can be overwritten; otherwise the socket still reads from this memory.
    const isTaken = socket.bufferedBytes === 0;
    if (isTaken && out.bytes.length <= KEPT_OUTPUT_BYTES) {
      out.reset();
    } else {
      this.#given.push(out.bytes);
      this.#socketBytes += out.bytes.length + WRITE_OVERHEAD_BYTES;
      // Who has asked for much will ask for as much again; who does not, keeps little.
      this.#out = new Writer(FIRST_OUTPUT_BYTES, Math.min(out.length, OUTPUT_HIGH_WATER_BYTES), outputMemory);
    }
    if (isTaken && this.#given.length > 0) this.taken();
    else this.#report();
  }

  /** The socket has taken all that it was given. */
  taken(): void {
    for (const bytes of this.#given) outputMemory.give(bytes);
    this.#given.length = 0;
    this.#socketBytes = 0;
    this.#report();
  }

  /** Asked at each request. A socket that has nothing of ours need not be. */
  #unsentBytes(): number {
    return this.#out.length + (this.#given.length === 0 ? 0 : this.#socket.bufferedBytes);
  }

  /**
   * Whether the client is behind, so that nothing more should be done for it until it has caught up. What the socket takes
   * at once does not wait, and nothing would tell that it has left: so that is tried first.
   */
  staysHigh(): boolean {
    if (this.#unsentBytes() <= OUTPUT_HIGH_WATER_BYTES) return false;
    this.flush();
    return this.#unsentBytes() > OUTPUT_HIGH_WATER_BYTES;
  }

  /** The client is so far behind that its output would take the server's memory. */
  get isOverLimit(): boolean {
    return this.#unsentBytes() > OUTPUT_LIMIT_BYTES;
  }

  /** Sends what is ready, and nothing after it. */
  close(): void {
    this.flush();
    this.#isClosed = true;
  }

  /** Drops all output and sends nothing more. The socket may still read the memory: `taken` frees it when the socket is gone. */
  shed(): void {
    this.#isClosed = true;
    this.#given.push(this.#out.bytes);
    this.#out = new Writer(FIRST_OUTPUT_BYTES);
  }

  /** Forgets what is not yet sent. */
  discard(): void {
    this.#out.reset();
  }
}
