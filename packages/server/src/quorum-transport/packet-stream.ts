import { type BorrowedBytes, ProtocolError } from "@vivarium/core/jute";
import { type BorrowedPacket, QuorumPacketType, type SnapshotSink, type SnapshotSource } from "@vivarium/core/protocol";
import type { Clock, Connection, Logger, Timer } from "@vivarium/core/runtime";
import { remoteEnd } from "./dial.ts";
import { PacketOutput } from "./packet-output.ts";
import { PacketReader } from "./packet-reader.ts";
import { SnapshotStreamParser } from "./snapshot-stream.ts";

export interface PacketStreamLimits {
  /** The largest packet accepted, in bytes. Default {@link MAX_PACKET_BYTES}. */
  maxPacketBytes?: number;
  /** The size limit for the first packet, which arrives before the peer is identified. Default: `maxPacketBytes`. */
  maxFirstPacketBytes?: number;
  /** More unsent bytes than this close the connection. Default {@link MAX_QUEUED_BYTES}. */
  maxQueuedBytes?: number;
}

export interface PacketStreamOptions extends PacketStreamLimits {
  connection: Connection;
  clock: Clock;
  logger: Pick<Logger, "warn">;
  /** Called just before `onClose`, so that a listener can count its open streams. */
  onBeforeClose?: () => void;
}

/**
 * The default packet size limit: twice the default of jute.maxbuffer, as Apache allows between servers, plus space for
 * headers.
 */
const MAX_PACKET_BYTES = 2 * 0xfffff + 4096;
const MAX_QUEUED_BYTES = 256 << 20;
/** How long a peer has to read the remaining data after `close`, in milliseconds. */
const LINGER_MS = 1000;

/** The read timeout is counted in this many steps. A pause of this process, however long, is only one of them. */
const READ_TIMEOUT_STEPS = 8;

/** A batch ends at this many packets or bytes of data. These limits bound the work that `pause` cannot interrupt. */
const MAX_BATCH_PACKETS = 64;
const MAX_BATCH_BYTES = 16 << 10;

interface IncomingSnapshot {
  readonly parser: SnapshotStreamParser;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export interface StreamStats {
  readonly address: string;
  readonly connectedWallMs: number;
  readonly packetsReceived: number;
  readonly packetsSent: number;
  readonly queuedBytes: number;
}

/**
 * A connection between a leader and a learner that carries QuorumPackets. QuorumListener creates the leader's side and
 * `dialLeader` the learner's. The ZAB state machines interpret the packets.
 *
 *   bytes ─► PacketReader ─► onPacket                    send, sendSnapshot ─► PacketOutput ─► bytes
 *                └─ after SNAP ─► receiveSnapshot(sink)
 *
 * Malformed input closes the connection and logs one warning that names the peer. `onClose` is called exactly once, and
 * never synchronously from a method of this stream. No packet is delivered after `onClose` or `close`.
 */
export class PacketStream {
  /**
   * The peer's name in log messages. It starts as the address, and the owner may refine it ("server 2 at
   * 10.0.0.2:40112").
   */
  name: string;
  /** Called for each received packet. The packet's data is borrowed (zero-copy). Copy it to keep it after the call. */
  onPacket: (packet: BorrowedPacket) => void = () => {};
  /**
   * The packet types that are delivered in batches, and the function that receives them instead of `onPacket`. A batch
   * consists of consecutive packets of one type that have already arrived. Their data is borrowed.
   */
  batching: { readonly types: readonly number[]; onBatch(packets: BorrowedPacket[]): void } | null = null;
  /** Called when data arrives that does not complete a packet. It shows that the peer is alive. */
  onPartialPacket: () => void = () => {};
  /** Called when the connection has closed. `reason` has no trailing full stop. */
  onClose: (reason: string) => void = () => {};
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #logger: Pick<Logger, "warn">;
  readonly #maxQueuedBytes: number;
  readonly #maxPacketBytes: number;
  readonly #onBeforeClose: () => void;
  readonly #input: PacketReader;
  readonly #output: PacketOutput;
  #incomingSnapshot: IncomingSnapshot | null = null;
  /** The kind of data that comes next on the connection. */
  #expectedInput: "packet" | "snapshot" = "packet";
  /** The number of complete packets received. */
  #packetsReceived = 0;
  #packetsSent = 0;
  #totalReceivedBytes = 0;
  readonly #connectedWallMs: number;
  #isReading = false;
  #isPaused = false;
  /** Whether the underlying connection is paused. */
  #isConnectionPaused = false;
  #closeReason: string | null = null;
  #readTimeoutMs = 0;
  #lastReadMs: number;
  /** How much of the read timeout had passed at its last step. */
  #silentMs = 0;
  #readTimer: Timer | null = null;

  /** @param options.connection must not have delivered any data yet; the stream sets its callbacks */
  constructor(options: PacketStreamOptions) {
    const { connection, clock, logger, maxPacketBytes = MAX_PACKET_BYTES, maxQueuedBytes = MAX_QUEUED_BYTES } = options;
    this.name = remoteEnd(connection);
    this.#connection = connection;
    this.#clock = clock;
    this.#logger = logger;
    this.#maxQueuedBytes = maxQueuedBytes;
    this.#onBeforeClose = options.onBeforeClose ?? (() => {});
    this.#maxPacketBytes = maxPacketBytes;
    this.#input = new PacketReader(Math.min(maxPacketBytes, options.maxFirstPacketBytes ?? maxPacketBytes));
    this.#output = new PacketOutput(connection, clock);
    this.#lastReadMs = clock.monotonicMs();
    this.#connectedWallMs = clock.wallMs();
    connection.onData = (chunk) => this.#onData(chunk);
    connection.onEnd = () => this.close("the peer closed the connection");
    connection.onClose = (error) => this.#onConnectionClosed(error);
  }

  /** Why the stream was closed, or null while it is open. */
  get closeReason(): string | null {
    return this.#closeReason;
  }

  /** Connection statistics for the `observers` admin command. */
  get stats(): StreamStats {
    return {
      address: remoteEnd(this.#connection),
      connectedWallMs: this.#connectedWallMs,
      packetsReceived: this.#packetsReceived,
      packetsSent: this.#packetsSent,
      queuedBytes: this.queuedBytes,
    };
  }

  /**
   * Sets the function that is called when all queued packets have been written to the connection. It receives their
   * number, and how long the first of them waited.
   */
  set onWrite(callback: (packets: number, waitedMs: number) => void) {
    this.#output.onWrite = callback;
  }

  /** The total size of the packets passed to `send`, including those that are still queued. */
  get packetBytes(): number {
    return this.#output.packetBytes;
  }

  /** The total size of the snapshot slices written to the connection. */
  get snapshotBytes(): number {
    return this.#output.snapshotBytes;
  }

  /** The total number of bytes read from the connection. */
  get totalReceivedBytes(): number {
    return this.#totalReceivedBytes;
  }

  /** Whether this server has stopped reading from the connection. */
  get isPaused(): boolean {
    return this.#isConnectionPaused;
  }

  /** The number of unsent bytes. */
  get queuedBytes(): number {
    return this.#output.queuedBytes;
  }

  /**
   * The memory held for input: an incomplete packet, data buffered while paused, or the buffer retained from either.
   */
  get receivedBytes(): number {
    return Math.max(this.#input.heldBytes, this.#input.reader.remaining);
  }

  /** The number of complete packets received. */
  get packetsReceived(): number {
    return this.#packetsReceived;
  }

  /** When the peer last sent data or read queued data, in monotonic milliseconds. */
  get progressMs(): number {
    return Math.max(this.#lastReadMs, this.#output.drainedMs);
  }

  /** Queues a packet. All packets of one event-loop turn are written together at its end. */
  send(packet: BorrowedPacket): void {
    if (this.#closeReason !== null) return;
    if (this.queuedBytes > this.#maxQueuedBytes) {
      return this.#fail(`the peer is not reading: ${this.queuedBytes} bytes are queued`);
    }
    this.#packetsSent++;
    this.#output.send(packet);
  }

  /** Writes the queued packets now. */
  flush(): void {
    this.#output.flush();
  }

  /**
   * Streams a snapshot after the SNAP packet. Packets sent meanwhile follow it. Always closes `source`. Rejects if the
   * connection ends first. There is no timeout: the caller watches `snapshotBytes`.
   */
  sendSnapshot(source: SnapshotSource): Promise<void> {
    return this.#output.sendSnapshot(source);
  }

  /**
   * Reads the snapshot that follows SNAP into `sink`. Call it once per SNAP; reading is paused until then. Later
   * packets are delivered only after the promise's continuations have run. Rejects if the connection ends first or the
   * snapshot is malformed. The caller must then discard the sink.
   */
  receiveSnapshot(sink: SnapshotSink): Promise<void> {
    if (this.#closeReason !== null) return Promise.reject(new Error(this.#closeReason));
    if (this.#expectedInput !== "snapshot" || this.#incomingSnapshot !== null) {
      return Promise.reject(new Error("no snapshot is expected"));
    }
    return new Promise((resolve, reject) => {
      this.#incomingSnapshot = { parser: new SnapshotStreamParser(sink), resolve, reject };
      this.#processInput();
    });
  }

  /**
   * Sets and restarts the read timeout, in milliseconds; 0 disables it. Time in which this stream or this process is
   * paused does not count.
   */
  setReadTimeout(timeoutMs: number): void {
    this.#readTimeoutMs = timeoutMs;
    this.#restartReadTimeout();
    this.#readTimer?.cancel();
    this.#readTimer = null;
    this.#armReadTimer();
  }

  /** Stops delivering packets until `unpause`, which applies backpressure to the peer. */
  pause(): void {
    this.#isPaused = true;
    if (this.#closeReason === null) this.#setConnectionPaused(true);
  }

  unpause(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#processInput();
  }

  /** Flushes pending packets, then closes the connection. */
  close(reason: string): void {
    if (this.#closeReason !== null) return;
    this.#end(reason);
    this.#connection.resume();
    this.#connection.end();
    const linger = this.#clock.setTimer(LINGER_MS, () => this.#connection.destroy());
    this.#connection.onData = () => {};
    this.#connection.onEnd = () => {};
    this.#connection.onClose = () => {
      linger.cancel();
      this.#onBeforeClose();
      this.onClose(reason);
    };
  }

  /** Closes the connection immediately and frees unsent data. */
  abort(reason: string): void {
    if (this.#closeReason !== null) return;
    this.#output.discard();
    this.close(reason);
    this.#connection.destroy();
  }

  /** Logs a warning about the peer's error or timeout, and closes the connection. */
  #fail(problem: string): void {
    if (this.#closeReason !== null) return;
    this.#logger.warn("closed the connection of a server", { peer: this.name, problem });
    this.close(problem);
  }

  #onData(chunk: BorrowedBytes): void {
    this.#restartReadTimeout();
    this.#totalReceivedBytes += chunk.length;
    this.#input.append(chunk);
    const before = this.#packetsReceived;
    this.#processInput();
    if (this.#packetsReceived === before && this.#closeReason === null) this.onPartialPacket();
    this.#input.keep();
  }

  /** Parses and delivers all complete input. */
  #processInput(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      while (this.#canRead() && this.#readOne()) {}
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#fail(error.message);
    } finally {
      this.#isReading = false;
    }
    if (this.#closeReason === null) this.#setConnectionPaused(!this.#canRead());
  }

  /** Pauses or unpauses the connection. Unpausing restarts the read timeout. */
  #setConnectionPaused(shouldPause: boolean): void {
    if (shouldPause === this.#isConnectionPaused) return;
    this.#isConnectionPaused = shouldPause;
    if (shouldPause) return this.#connection.pause();
    this.#restartReadTimeout();
    this.#armReadTimer();
    this.#connection.resume();
  }

  #canRead(): boolean {
    if (this.#closeReason !== null || this.#isPaused) return false;
    return this.#expectedInput === "packet" || this.#incomingSnapshot !== null;
  }

  /** Reads one packet, one batch or the available part of a snapshot. Returns false if more bytes are needed. */
  #readOne(): boolean {
    if (this.#incomingSnapshot !== null) return this.#readSnapshot(this.#incomingSnapshot);
    const packet = this.#input.next();
    if (packet === undefined) return false;
    if (this.#packetsReceived++ === 0) this.#input.maxPacketBytes = this.#maxPacketBytes;
    if (packet.type === QuorumPacketType.SNAP) this.#expectedInput = "snapshot";
    if (this.batching?.types.includes(packet.type)) this.batching.onBatch(this.#readBatch(packet));
    else this.onPacket(packet);
    return true;
  }

  #readBatch(first: BorrowedPacket): BorrowedPacket[] {
    const packets = [first];
    let bytes = first.data?.length ?? 0;
    while (packets.length < MAX_BATCH_PACKETS && bytes < MAX_BATCH_BYTES) {
      const packet = this.#input.nextOfType(first.type);
      if (packet === undefined) break;
      this.#packetsReceived++;
      bytes += packet.data?.length ?? 0;
      packets.push(packet);
    }
    return packets;
  }

  #readSnapshot({ parser, resolve }: IncomingSnapshot): boolean {
    if (!parser.read(this.#input.reader)) return false;
    this.#incomingSnapshot = null;
    resolve();
    this.#clock.defer(() => {
      if (this.#closeReason !== null) return;
      this.#expectedInput = "packet";
      this.#processInput();
    });
    return true;
  }

  #onConnectionClosed(error: Error | null): void {
    const reason = error?.message ?? "the connection was closed";
    this.#output.discard();
    this.#end(reason);
    this.#onBeforeClose();
    this.onClose(reason);
  }

  #end(reason: string): void {
    this.#closeReason = reason;
    this.#readTimer?.cancel();
    this.#output.end(reason);
    this.#incomingSnapshot?.reject(new Error(reason));
    this.#incomingSnapshot = null;
    this.#input.clear();
  }

  #restartReadTimeout(): void {
    this.#lastReadMs = this.#clock.monotonicMs();
    this.#silentMs = 0;
  }

  #armReadTimer(): void {
    const timeoutMs = this.#readTimeoutMs;
    if (timeoutMs === 0 || this.#closeReason !== null || this.#readTimer !== null || this.#isConnectionPaused) return;
    const stepMs = Math.ceil(Math.min(timeoutMs / READ_TIMEOUT_STEPS, timeoutMs - this.#silentMs));
    // Defer the check, so that data which arrived while this process was busy is read first.
    const timer = this.#clock.setTimer(stepMs, () =>
      this.#clock.defer(() => {
        if (this.#readTimer === timer) this.#checkReadTimeout(stepMs);
      }),
    );
    this.#readTimer = timer;
  }

  #checkReadTimeout(stepMs: number): void {
    this.#readTimer = null;
    if (this.#isConnectionPaused || this.#closeReason !== null) return;
    this.#silentMs = Math.min(this.#silentMs + stepMs, this.#clock.monotonicMs() - this.#lastReadMs);
    if (this.#silentMs < this.#readTimeoutMs) return this.#armReadTimer();
    this.#fail(`nothing was received for ${Math.round(this.#readTimeoutMs)} ms`);
    // A silent peer would not close its end either.
    this.#connection.destroy();
  }
}
