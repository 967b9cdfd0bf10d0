import { type Connection, poisonBorrowedChunk } from "@vivarium/core/runtime";
import type { EventLoop, Process } from "./event-loop.ts";
import type { Trace } from "./trace.ts";

/** The path from one machine to another. */
export interface Route {
  /** The one-way delay, which is added to the network's random latency. */
  readonly delayMs: number;
  /** The bandwidth of each connection. Data queues behind earlier data of the same connection. Default: unlimited. */
  readonly bytesPerMs?: number;
}

/** The part of the simulated network that a connection uses. */
export interface Link {
  readonly loop: EventLoop;
  readonly trace: Trace;
  readonly rng: { int(below: number): number };
  delivered: number;
  readonly deliveryFilter: ((to: SimConnection, bytes: Uint8Array) => number) | null;
  route(from: string, to: string): Route;
  latencyMs(from: string, to: string): number;
  isPartitioned(from: string, to: string): boolean;
  hasPower(address: string): boolean;
  removeConnection(connection: SimConnection): void;
}

type Segment =
  | { readonly kind: "data"; readonly bytes: Uint8Array }
  /** The sender has closed its side (FIN). */
  | { readonly kind: "end" }
  /** The connection is established. This is the first segment that the connecting end receives. */
  | { readonly kind: "established" }
  /** The connection does not exist any more. */
  | { readonly kind: "reset"; readonly error: Error };

/** The combined kernel buffer size of both ends. Beyond it, `write` returns false. */
const KERNEL_BYTES = 256 * 1024;
/** The largest segment on a route with limited bandwidth, so that a large write arrives gradually. */
const SEGMENT_BYTES = 16 * 1024;
const noop = (): void => {};

/**
 * One end of a connection between two machines. Written data travels as segments, each with its own latency but always
 * in order. The receiving operating system buffers data that its process has not read yet.
 */
export class SimConnection implements Connection {
  remoteAddress = "";
  remotePort = 0;
  readonly localAddress: string;
  readonly localPort: number;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;
  isClosed = false;
  isConnected = false;
  readonly #link: Link;
  readonly #process: Process;
  readonly #zeroCopyReads: boolean;
  #peer: SimConnection | null = null;
  /** True once the process is gone. Incoming data is answered with a reset if the machine has power. */
  #orphaned = false;
  /** True once a firewall drops every segment of this connection. */
  #isForgotten = false;
  #lastArrivalMs = 0;
  /** When the last queued byte leaves this end, on a route with limited bandwidth. */
  #lastDepartureMs = 0;
  /** Segments written before the connection was established. */
  readonly #preConnectSegments: Segment[] = [];
  /** Segments that have arrived but have not been passed to the process. */
  readonly #inbox: Segment[] = [];
  /** Segments held back by a network partition. */
  readonly #heldBack: Segment[] = [];
  /** The number of bytes written at this end that the remote process has not received yet. */
  #unread = 0;
  #wantsDrain = false;
  #paused = false;
  #isAccepted = true;
  #isReadScheduled = false;
  #ended = false;
  #peerEnded = false;

  constructor(link: Link, process: Process, local: { address: string; port: number }, zeroCopyReads = false) {
    this.#link = link;
    this.#zeroCopyReads = zeroCopyReads;
    this.#process = process;
    this.localAddress = local.address;
    this.localPort = local.port;
  }

  /**
   * Pairs this end with its peer, before anything is sent. The listening end delivers nothing until `markAccepted` is
   * called.
   */
  join(peer: SimConnection): void {
    this.#peer = peer;
    this.remoteAddress = peer.localAddress;
    this.remotePort = peer.localPort;
    if (peer.#peer === null) {
      this.isConnected = true;
      this.#isAccepted = false;
    }
  }

  markAccepted(): void {
    this.#isAccepted = true;
    this.#scheduleRead();
  }

  /** Notifies the connecting end that the connection is established. */
  establish(): void {
    const peer = this.#peer;
    if (peer !== null) peer.#transmit({ kind: "established" });
  }

  get bufferedBytes(): number {
    return Math.max(0, this.#unread - KERNEL_BYTES);
  }

  write(bytes: Uint8Array): boolean {
    if (this.#ended || this.isClosed) return false;
    this.#unread += bytes.length;
    // Copy, because the caller reuses its buffer. The copy comes from Node's buffer pool, as with real sockets.
    this.#send({ kind: "data", bytes: Buffer.from(bytes) });
    if (this.#unread <= KERNEL_BYTES) return true;
    this.#wantsDrain = true;
    return false;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#scheduleRead();
  }

  end(): void {
    if (this.#ended || this.isClosed) return;
    this.#ended = true;
    this.#send({ kind: "end" });
  }

  destroy(reason: Error | null = null): void {
    if (this.isClosed) return;
    this.#sendReset("the other end closed the connection");
    this.#close(reason);
  }

  // --- Transmission

  #send(segment: Segment): void {
    if (this.isConnected) this.#transmit(segment);
    else this.#preConnectSegments.push(segment);
  }

  #latencyMs(): number {
    return this.#link.latencyMs(this.localAddress, this.remoteAddress);
  }

  #transmit(segment: Segment): void {
    const { nowMs } = this.#link.loop;
    const { bytesPerMs } = this.#link.route(this.localAddress, this.remoteAddress);
    if (segment.kind !== "data" || bytesPerMs === undefined) return this.#departAt(nowMs, segment);
    for (let at = 0; at < segment.bytes.length; at += SEGMENT_BYTES) {
      const bytes = segment.bytes.subarray(at, at + SEGMENT_BYTES);
      this.#lastDepartureMs = Math.max(nowMs, this.#lastDepartureMs) + bytes.length / bytesPerMs;
      this.#departAt(this.#lastDepartureMs, { kind: "data", bytes });
    }
  }

  #departAt(departureMs: number, segment: Segment): void {
    const peer = this.#peer;
    if (peer === null) return;
    const { loop } = this.#link;
    const arrivesMs = Math.max(departureMs + this.#latencyMs(), this.#lastArrivalMs);
    this.#lastArrivalMs = arrivesMs;
    loop.schedule(arrivesMs, null, () => peer.#arrive(segment));
  }

  /** Sends a reset to the peer. The reset may overtake data that was sent before it. */
  #sendReset(message: string): void {
    if (this.#link.rng.int(2) === 0) this.#lastArrivalMs = 0;
    this.#transmit({ kind: "reset", error: failure("ECONNRESET", message) });
  }

  #arrive(segment: Segment): void {
    if (this.#isForgotten || (this.isClosed && !this.#orphaned)) return;
    if (this.#heldBack.length > 0 || this.#link.isPartitioned(this.remoteAddress, this.localAddress)) {
      this.#heldBack.push(segment);
      return;
    }
    if (this.#link.deliveryFilter !== null && segment.kind === "data")
      return this.#arriveInPart(segment.bytes, this.#link.deliveryFilter);
    this.#deliver(segment);
  }

  #arriveInPart(bytes: Uint8Array, deliveryFilter: NonNullable<Link["deliveryFilter"]>): void {
    const count = deliveryFilter(this, bytes);
    if (count < bytes.length) this.#heldBack.push({ kind: "data", bytes: bytes.subarray(count) });
    if (count > 0) this.#deliver({ kind: "data", bytes: bytes.subarray(0, count) });
  }

  #deliver(segment: Segment): void {
    if (this.#orphaned) return this.#resetFromOrphan(segment);
    // A reset discards unread data.
    if (segment.kind === "reset") this.#inbox.length = 0;
    this.#inbox.push(segment);
    this.#scheduleRead();
  }

  /** Delivers the segments held back by a partition that has healed. */
  release(from: string, to: string): void {
    if (this.remoteAddress !== from || this.localAddress !== to) return;
    for (const segment of this.#heldBack.splice(0)) this.#arrive(segment);
  }

  #resetFromOrphan(segment: Segment): void {
    const peer = this.#peer;
    if (peer === null || segment.kind === "reset" || !this.#link.hasPower(this.localAddress)) return;
    this.#link.removeConnection(this);
    const { loop } = this.#link;
    const error = failure("ECONNRESET", "the other end does not know this connection");
    loop.after(this.#latencyMs(), null, () => peer.#arrive({ kind: "reset", error }));
  }

  /** Passes received segments to the process, one event per segment. */
  #scheduleRead(): void {
    if (this.#isReadScheduled || this.#inbox.length === 0 || this.#paused || !this.#isAccepted) return;
    this.#isReadScheduled = true;
    this.#link.loop.after(0, this.#process, this.#readNext);
  }

  readonly #readNext = (): void => {
    this.#isReadScheduled = false;
    if (this.isClosed || this.#paused || !this.#isAccepted) return;
    const segment = this.#inbox.shift();
    if (segment === undefined) return;
    this.#link.delivered++;
    this.#receive(segment);
    this.#scheduleRead();
  };

  #receive(segment: Segment): void {
    switch (segment.kind) {
      case "data":
        this.#link.trace.mix(segment.bytes.length);
        if (this.#peer !== null) this.#peer.#read(segment.bytes.length);
        this.onData(segment.bytes);
        if (this.#zeroCopyReads) poisonBorrowedChunk(segment.bytes);
        break;
      case "established":
        this.isConnected = true;
        for (const early of this.#preConnectSegments.splice(0)) this.#transmit(early);
        this.onConnect();
        break;
      case "end":
        this.#peerEnded = true;
        this.onEnd();
        this.#closeIfBothEnded();
        break;
      case "reset":
        this.#close(segment.error);
    }
  }

  /** Called when the remote process has received bytes. */
  #read(count: number): void {
    this.#unread -= count;
    if (!this.#wantsDrain || this.bufferedBytes > 0) return;
    this.#wantsDrain = false;
    this.#link.loop.after(this.#latencyMs(), this.#process, () => {
      if (!this.isClosed) this.onDrain();
    });
  }

  #closeIfBothEnded(): void {
    if (this.#ended && this.#peerEnded) this.#close(null);
  }

  // --- Closing

  /** Fails a connection attempt. */
  fail(code: string, message: string): void {
    this.#close(failure(code, message));
  }

  /** Resets the connection. Each end notices after its own delay, and data in flight is lost. */
  break(): void {
    const peer = this.#peer;
    const { loop } = this.#link;
    for (const end of [this, peer]) {
      if (end === null || end.isClosed || end.#orphaned) continue;
      end.#dropInFlight();
      loop.after(this.#latencyMs(), null, () => end.#close(failure("ECONNRESET", "the connection was reset")));
    }
  }

  /**
   * Drops all further segments in both directions, if there has been none for `idleMs`. Neither end is notified.
   * @returns whether this call has done so
   */
  forgetIfIdle(idleMs: number): boolean {
    const peer = this.#peer;
    if (peer === null || this.#isForgotten) return false;
    if (this.#link.loop.nowMs - Math.max(this.#lastArrivalMs, peer.#lastArrivalMs) < idleMs) return false;
    this.#isForgotten = peer.#isForgotten = true;
    return true;
  }

  #dropInFlight(): void {
    this.#isAccepted = false;
    this.#inbox.length = 0;
    this.#heldBack.length = 0;
  }

  /** Called when the process is gone. If `notifyPeer` is true, the machine is still running and sends a reset. */
  orphan(notifyPeer: boolean): void {
    if (this.isClosed) return;
    if (notifyPeer) {
      this.#sendReset("the other end's program ended");
      this.#link.removeConnection(this);
    }
    this.#orphaned = true;
    this.isClosed = true;
    this.#inbox.length = 0;
  }

  #close(error: Error | null): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#inbox.length = 0;
    this.#heldBack.length = 0;
    this.#link.removeConnection(this);
    this.#link.loop.after(0, this.#process, () => this.onClose(error));
  }
}

export function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
