import {
  type Clock,
  type Connection,
  type Listener,
  type ListenOptions,
  MemoryNetwork,
  type Network,
} from "@vivarium/core/runtime";
import { FaultyConnection } from "./faulty-connection.ts";

/** The source address of bypass clients, so that per-address limits count them separately from the test's clients. */
export const BACK_DOOR_ADDRESS = "127.0.0.2";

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
  #listener: Listener | null = null;
  #backDoor: MemoryNetwork;
  /** Pending faults, oldest first. Each lists opcodes, and drops the next packet that matches one of them. */
  readonly #lostReplies: (readonly number[])[] = [];
  readonly #lostRequests: (readonly number[])[] = [];
  #paused = false;
  /** The delay added to everything that the server sends. */
  delayMs = 0;

  constructor(inner: Network, clock: Clock) {
    this.#inner = inner;
    this.clock = clock;
    this.#backDoor = new MemoryNetwork({ clock });
  }

  /** While true, no data flows in either direction, as if the server process were frozen. */
  get paused(): boolean {
    return this.#paused;
  }

  set paused(paused: boolean) {
    this.#paused = paused;
    for (const connection of [...this.#connections]) connection.hold(paused);
  }

  loseReply(types: readonly number[]): void {
    this.#lostReplies.push(types);
  }

  loseRequest(types: readonly number[]): void {
    this.#lostRequests.push(types);
  }

  /** Whether to drop this request. A match consumes the fault. */
  losesRequest(type: number): boolean {
    return takeOrder(this.#lostRequests, type);
  }

  /** Whether to drop the reply to this request. A match consumes the fault. */
  losesReply(type: number): boolean {
    return takeOrder(this.#lostReplies, type);
  }

  /** A network that reaches the server without any faults. */
  get backDoor(): Pick<Network, "connect"> {
    return this.#backDoor.host(BACK_DOOR_ADDRESS);
  }

  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    // Requests may be delayed here, so they cannot use borrowed (zero-copy) buffers.
    const listener = await this.#inner.listen({ ...options, lendsInput: false }, (socket) => {
      const connection = new FaultyConnection(socket, this);
      this.#connections.add(connection);
      connection.onForgotten = () => this.#connections.delete(connection);
      if (this.#paused) connection.hold(true);
      onConnection(connection);
    });
    this.#listener = listener;
    this.#backDoor = new MemoryNetwork({ clock: this.clock });
    await this.#backDoor.host(listener.host).listen({ port: listener.port }, onConnection);
    return listener;
  }

  connect(options: Parameters<Network["connect"]>[0]): Connection {
    return this.#inner.connect(options);
  }

  /** Clears all faults and delivers delayed data immediately. */
  calm(): void {
    this.#paused = false;
    this.delayMs = 0;
    this.#lostReplies.length = 0;
    this.#lostRequests.length = 0;
    for (const connection of [...this.#connections]) connection.hurry();
  }

  /** Simulates a crash: closes the listener and all connections without notifying the server. */
  async sever(): Promise<void> {
    for (const connection of [...this.#connections]) connection.sever();
    this.#paused = false;
    this.#backDoor = new MemoryNetwork({ clock: this.clock });
    await this.#listener?.close();
  }
}

function takeOrder(orders: (readonly number[])[], type: number): boolean {
  const at = orders.findIndex((types) => types.includes(type));
  if (at === -1) return false;
  orders.splice(at, 1);
  return true;
}
