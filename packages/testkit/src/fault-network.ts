import {
  type Clock,
  type Connection,
  type Listener,
  type ListenOptions,
  MemoryNetwork,
  type Network,
} from "@vivarium/core/runtime";
import { FaultyConnection } from "./faulty-connection.ts";

/**
 * The source address of the testkit's own clients, such as that of `seed`, which bypass all faults. It differs from the
 * address of the test's clients, so that per-address limits count them separately.
 */
export const BYPASS_ADDRESS = "127.0.0.2";

/**
 * Injects faults between a test server and its clients: pauses, delays, and dropped requests or replies. It wraps the
 * connections that the real listener accepts.
 *
 *   client ⇄ socket ⇄ FaultyConnection ⇄ server
 *   seed() ⇄ in-memory bypass, without faults ⇄ server
 *
 * It outlives the server, so faults persist across a restart, except for a pause.
 */
export class FaultNetwork implements Network {
  readonly clock: Clock;
  readonly #inner: Network;
  readonly #connections = new Set<FaultyConnection>();
  readonly #listeners = new Set<Listener>();
  #bypass: MemoryNetwork;
  /** Pending faults, oldest first. Each lists opcodes, and drops the next packet that matches one of them. */
  readonly #repliesToDrop: (readonly number[])[] = [];
  readonly #requestsToDrop: (readonly number[])[] = [];
  #paused = false;
  /** The delay added to everything that the server sends. */
  delayMs = 0;

  constructor(inner: Network, clock: Clock) {
    this.#inner = inner;
    this.clock = clock;
    this.#bypass = new MemoryNetwork({ clock });
  }

  /** While true, no data flows in either direction, as if the server process were frozen. */
  get paused(): boolean {
    return this.#paused;
  }

  set paused(paused: boolean) {
    this.#paused = paused;
    for (const connection of [...this.#connections]) connection.hold(paused);
  }

  dropNextReply(types: readonly number[]): void {
    this.#repliesToDrop.push(types);
  }

  dropNextRequest(types: readonly number[]): void {
    this.#requestsToDrop.push(types);
  }

  /** Whether to drop this request. A match consumes the fault. */
  shouldDropRequest(type: number): boolean {
    return takeFault(this.#requestsToDrop, type);
  }

  /** Whether to drop the reply to this request. A match consumes the fault. */
  shouldDropReply(type: number): boolean {
    return takeFault(this.#repliesToDrop, type);
  }

  /** A network that reaches the server without any faults. */
  get bypass(): Pick<Network, "connect"> {
    return this.#bypass.host(BYPASS_ADDRESS);
  }

  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    // Requests may be delayed here, so they cannot use borrowed (zero-copy) buffers.
    const listener = await this.#inner.listen({ ...options, zeroCopyReads: false }, (socket) => {
      const connection = new FaultyConnection(socket, this);
      this.#connections.add(connection);
      connection.onRemoved = () => this.#connections.delete(connection);
      if (this.#paused) connection.hold(true);
      onConnection(connection);
    });
    this.#listeners.add(listener);
    this.#bypass = new MemoryNetwork({ clock: this.clock });
    await this.#bypass.host(listener.host).listen({ port: listener.port }, onConnection);
    return listener;
  }

  connect(options: Parameters<Network["connect"]>[0]): Connection {
    return this.#inner.connect(options);
  }

  /** Clears all faults and delivers delayed data immediately. */
  clearFaults(): void {
    this.#paused = false;
    this.delayMs = 0;
    this.#repliesToDrop.length = 0;
    this.#requestsToDrop.length = 0;
    for (const connection of [...this.#connections]) connection.flush();
  }

  /** Closes all listeners and connections at once, without notifying the server, which has crashed or stopped. */
  async closeAll(): Promise<void> {
    for (const connection of [...this.#connections]) connection.closeSilently();
    this.#paused = false;
    this.#bypass = new MemoryNetwork({ clock: this.clock });
    const listeners = [...this.#listeners];
    this.#listeners.clear();
    await Promise.all(listeners.map((listener) => listener.close()));
  }
}

function takeFault(faults: (readonly number[])[], type: number): boolean {
  const at = faults.findIndex((types) => types.includes(type));
  if (at === -1) return false;
  faults.splice(at, 1);
  return true;
}
