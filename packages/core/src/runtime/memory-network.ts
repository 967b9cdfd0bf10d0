import type { Clock } from "./clock.ts";
import {
  type Connection,
  type ConnectOptions,
  type Listener,
  type ListenOptions,
  type Network,
  poisonBorrowedChunk,
} from "./network.ts";

export interface MemoryNetworkOptions {
  clock: Clock;
  /** The one-way latency between two hosts. Default 0. */
  latencyMs?: (from: string, to: string) => number;
}

interface Endpoint {
  readonly zeroCopyReads: boolean;
  readonly onConnection: (connection: Connection) => void;
}

/** `write` returns false once this many bytes are buffered. */
const HIGH_WATER_BYTES = 64 * 1024;
const FIRST_EPHEMERAL_PORT = 49152;
const noop = (): void => {};

/**
 * An in-memory network for tests, with configurable latency, network partitions and connection resets. Bytes arrive in
 * order. All events are scheduled on the clock, so runs are deterministic with a virtual clock.
 *
 * It models only the links between hosts. The simulator has a separate Network implementation that also models
 * operating systems, which accept connections and buffer bytes for paused or dead processes, and machines without
 * power. Both pass the same contract tests.
 */
export class MemoryNetwork {
  readonly clock: Clock;
  readonly latencyMs: (from: string, to: string) => number;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #connections = new Set<MemoryConnection>();
  /** The partitioned links, each with the actions to run when it heals. */
  readonly #partitions = new Map<string, (() => void)[]>();
  #nextPort = FIRST_EPHEMERAL_PORT;

  constructor(options: MemoryNetworkOptions) {
    this.clock = options.clock;
    this.latencyMs = options.latencyMs ?? (() => 0);
  }

  /**
   * Returns the network as seen by the host with these addresses. A host with several addresses listens on the
   * requested one, and connects from the one that shares the longest prefix with the target.
   */
  host(address: string, ...otherAddresses: string[]): Network {
    const localAddresses = [address, ...otherAddresses];
    const from = (to: string): string =>
      localAddresses.reduce((best, next) =>
        commonPrefixLength(next, to) > commonPrefixLength(best, to) ? next : best,
      );
    return {
      listen: (options, onConnection) => {
        return this.#listen(
          localAddresses.find((candidate) => candidate === options.host) ?? address,
          options,
          onConnection,
        );
      },
      connect: (options) => this.#connect(from(options.host), options),
    };
  }

  /** Creates a one-way network partition: nothing from `from` reaches `to`. Neither side is notified. */
  cut(from: string, to: string): void {
    if (!this.isCut(from, to)) this.#partitions.set(`${from} ${to}`, []);
  }

  /** Heals a partition and delivers the data that it delayed. */
  heal(from: string, to: string): void {
    for (const action of this.#partitions.get(`${from} ${to}`) ?? []) this.clock.defer(action);
    this.#partitions.delete(`${from} ${to}`);
    for (const connection of [...this.#connections]) connection.deliver();
  }

  /** Runs `action` soon, or after the link heals if it is partitioned. Not even a reset crosses a partition. */
  whenLinked(from: string, to: string, action: () => void): void {
    const waiting = this.#partitions.get(`${from} ${to}`);
    if (waiting === undefined) this.clock.defer(action);
    else waiting.push(action);
  }

  isCut(from: string, to: string): boolean {
    return this.#partitions.has(`${from} ${to}`);
  }

  /** Resets all connections of a host, as if its process had died. */
  reset(address: string): void {
    for (const connection of [...this.#connections]) {
      if (connection.localAddress === address) connection.abort("ECONNRESET");
    }
  }

  /** Runs `action` after a delay. A delay of 0 uses `defer`, because a real timer takes at least a millisecond. */
  after(delayMs: number, action: () => void): void {
    if (delayMs > 0) this.clock.setTimer(delayMs, action);
    else this.clock.defer(action);
  }

  forget(connection: MemoryConnection): void {
    this.#connections.delete(connection);
  }

  async #listen(
    address: string,
    options: ListenOptions,
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    const port = options.port === 0 ? this.#nextPort++ : options.port;
    const key = `${address} ${port}`;
    if (this.#endpoints.has(key)) throw failure("EADDRINUSE", `${address}:${port} is in use`);
    this.#endpoints.set(key, { onConnection, zeroCopyReads: options.zeroCopyReads ?? false });
    return { host: address, port, close: async () => void this.#endpoints.delete(key) };
  }

  #connect(from: string, options: ConnectOptions): Connection {
    const { host, port, timeoutMs } = options;
    const clientSide = new MemoryConnection(this, { address: from, port: this.#nextPort++ }, options.zeroCopyReads);
    this.#connections.add(clientSide);
    const timeout =
      timeoutMs === undefined
        ? null
        : this.clock.setTimer(timeoutMs, () => clientSide.abort("ETIMEDOUT", `not connected after ${timeoutMs} ms`));
    const arrive = (): void => {
      if (clientSide.isClosed || this.isCut(from, host) || this.isCut(host, from)) return;
      timeout?.cancel();
      const endpoint = this.#endpoints.get(`${host} ${port}`);
      if (endpoint === undefined) return clientSide.abort("ECONNREFUSED", `connect ECONNREFUSED ${host}:${port}`);
      const serverSide = new MemoryConnection(this, { address: host, port }, endpoint.zeroCopyReads);
      this.#connections.add(serverSide);
      clientSide.join(serverSide);
      serverSide.join(clientSide);
      endpoint.onConnection(serverSide);
      if (!clientSide.isClosed) clientSide.onConnect();
    };
    this.after(this.latencyMs(from, host) + this.latencyMs(host, from), arrive);
    return clientSide;
  }
}

/** Returns the length of the common prefix of two addresses. */
function commonPrefixLength(candidate: string, other: string): number {
  const at = [...candidate].findIndex((character, index) => character !== other[index]);
  return at === -1 ? candidate.length : at;
}

/** A chunk in transit. Null bytes mark the end of the stream. */
interface Segment {
  readonly bytes: Uint8Array | null;
  readonly arrivesMs: number;
}

class MemoryConnection implements Connection {
  remoteAddress = "";
  remotePort = 0;
  readonly localAddress: string;
  readonly localPort: number;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;
  bufferedBytes = 0;
  isClosed = false;
  readonly #network: MemoryNetwork;
  readonly #zeroCopyReads: boolean;
  #peer: MemoryConnection | null = null;
  /** Chunks that were sent but not yet delivered. */
  readonly #outgoing: Segment[] = [];
  #paused = false;
  #wantsDrain = false;
  #ended = false;
  #peerEnded = false;

  constructor(network: MemoryNetwork, local: { address: string; port: number }, zeroCopyReads = false) {
    this.#network = network;
    this.#zeroCopyReads = zeroCopyReads;
    this.localAddress = local.address;
    this.localPort = local.port;
  }

  join(peer: MemoryConnection): void {
    this.#peer = peer;
    this.remoteAddress = peer.localAddress;
    this.remotePort = peer.localPort;
    // Send the data that was written before the connection was established.
    if (this.#outgoing.length > 0) this.#network.clock.defer(() => this.deliver());
  }

  write(bytes: Uint8Array): boolean {
    if (this.#ended || this.isClosed) return false;
    this.#send(new Uint8Array(bytes));
    this.bufferedBytes += bytes.length;
    if (this.bufferedBytes < HIGH_WATER_BYTES) return true;
    this.#wantsDrain = true;
    return false;
  }

  #send(bytes: Uint8Array | null): void {
    const { clock } = this.#network;
    const latencyMs = this.#peer === null ? 0 : this.#network.latencyMs(this.localAddress, this.remoteAddress);
    const arrivesMs = Math.max(clock.monotonicMs() + latencyMs, this.#outgoing.at(-1)?.arrivesMs ?? 0);
    this.#outgoing.push({ bytes, arrivesMs });
    this.#network.after(arrivesMs - clock.monotonicMs(), () => this.deliver());
  }

  /** Delivers the chunks that are due, unless the link is partitioned or the peer is paused. */
  deliver(): void {
    const peer = this.#peer;
    if (peer === null) return;
    for (let segment = this.#outgoing[0]; segment !== undefined; segment = this.#outgoing[0]) {
      if (this.isClosed || peer.isClosed || peer.#paused) return;
      if (segment.arrivesMs > this.#network.clock.monotonicMs()) return;
      if (this.#network.isCut(this.localAddress, this.remoteAddress)) return;
      this.#outgoing.shift();
      if (segment.bytes === null) peer.#receiveEnd();
      else this.#deliverChunk(segment.bytes, peer);
    }
  }

  #deliverChunk(bytes: Uint8Array, peer: MemoryConnection): void {
    this.bufferedBytes -= bytes.length;
    peer.onData(bytes);
    if (peer.#zeroCopyReads) poisonBorrowedChunk(bytes);
    if (this.#wantsDrain && this.bufferedBytes === 0 && !this.isClosed) {
      this.#wantsDrain = false;
      this.onDrain();
    }
  }

  #receiveEnd(): void {
    this.#peerEnded = true;
    this.onEnd();
    this.#closeIfBothEnded();
    if (this.#peer !== null) this.#peer.#closeIfBothEnded();
  }

  #closeIfBothEnded(): void {
    if (this.#ended && this.#peerEnded && this.#outgoing.length === 0) this.#close(null);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#network.clock.defer(() => this.#peer?.deliver());
  }

  end(): void {
    if (this.#ended || this.isClosed) return;
    this.#ended = true;
    this.#send(null);
  }

  destroy(reason: Error | null = null): void {
    const peer = this.#peer;
    this.#close(reason);
    if (peer !== null) this.#network.whenLinked(this.localAddress, this.remoteAddress, () => peer.abort("ECONNRESET"));
  }

  /** Fails the connection with an error on both sides. */
  abort(code: string, message = `${code}: the connection broke`): void {
    const peer = this.#peer;
    this.#close(failure(code, message));
    if (peer !== null && !peer.isClosed) this.#network.clock.defer(() => peer.abort(code, message));
  }

  #close(error: Error | null): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#outgoing.length = 0;
    this.bufferedBytes = 0;
    this.#network.forget(this);
    this.#network.clock.defer(() => this.onClose(error));
  }
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
