import type { Connection, ConnectOptions, Listener, ListenOptions, Network } from "@vivarium/core/runtime";
import type { EventLoop, Process } from "./event-loop.ts";
import type { MachineHandle } from "./machine-handle.ts";
import type { Rng } from "./rng.ts";
import { failure, type Link, type Route, SimConnection } from "./sim-connection.ts";
import type { Trace } from "./trace.ts";

interface Endpoint {
  readonly process: Process;
  readonly zeroCopyReads: boolean;
  readonly onConnection: (connection: Connection) => void;
}

/** The retry interval of an unanswered connection attempt. */
const CONNECT_RETRY_MS = 1000;
const FIRST_EPHEMERAL_PORT = 32768;
const LAST_PORT = 65535;
const LOCAL_ROUTE: Route = { delayMs: 0 };

/**
 * The network between machines: ordered byte streams like TCP, with latency, stalls, one-way partitions, resets and
 * forgotten connections.
 *
 * A partition silently holds back the data in its direction. As with TCP retransmission, the data arrives once the
 * partition heals, unless one end has closed the connection by then.
 *
 * Unlike `MemoryNetwork`, this models the machines too: they buffer data for frozen processes, refuse connections for
 * dead ones, and do not respond without power.
 */
export class SimNetwork implements Link {
  readonly loop: EventLoop;
  readonly trace: Trace;
  readonly rng: Rng;
  readonly #machines = new Map<string, MachineHandle>();
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #connections = new Set<SimConnection>();
  readonly #partitions = new Set<string>();
  #nextPort = FIRST_EPHEMERAL_PORT;
  /** Shortest and longest time for bytes from one machine to another, in milliseconds. */
  latency = { fromMs: 0.25, toMs: 1 };
  /** Returns the delay and bandwidth from one address to another. By default, all machines are in one rack. */
  route: (from: string, to: string) => Route = () => LOCAL_ROUTE;
  delivered = 0;
  /**
   * Returns how many of the arriving bytes to deliver. The rest is held until the partition heals. Null delivers
   * everything.
   */
  deliveryFilter: ((to: SimConnection, bytes: Uint8Array) => number) | null = null;
  /** The address of each host name. Any other host is an address itself. */
  readonly names = new Map<string, string>();
  /** Whether a machine resolves a host to an outdated address. Its connection attempt then gets no response. */
  isAddressStale: (from: string, host: string) => boolean = () => false;

  constructor(loop: EventLoop, rng: Rng, trace: Trace) {
    this.loop = loop;
    this.rng = rng;
    this.trace = trace;
  }

  /** The network as the programs of a machine see it. */
  attach(machine: MachineHandle): Network {
    this.#machines.set(machine.address, machine);
    return {
      listen: (options, onConnection) => this.#listen(machine, options, onConnection),
      connect: (options) => this.#connect(machine, options),
    };
  }

  latencyMs(from: string, to: string): number {
    return this.route(from, to).delayMs + this.rng.ms(this.latency.fromMs, this.latency.toMs);
  }

  // --- Faults

  /** Creates a one-way network partition. */
  partition(from: MachineHandle, to: MachineHandle): void {
    this.#partitions.add(`${from.address} ${to.address}`);
  }

  heal(from: MachineHandle, to: MachineHandle): void {
    this.#partitions.delete(`${from.address} ${to.address}`);
    for (const connection of [...this.#connections]) connection.release(from.address, to.address);
  }

  isPartitioned(from: string, to: string): boolean {
    return this.#partitions.size > 0 && this.#partitions.has(`${from} ${to}`);
  }

  /** Resets the connections between two machines. Data in flight is lost. */
  reset(a: MachineHandle, b: MachineHandle): number {
    let count = 0;
    for (const connection of [...this.#connections]) {
      const { localAddress: local, remoteAddress: remote } = connection;
      if (local !== a.address || remote !== b.address) continue;
      connection.break();
      count++;
    }
    return count;
  }

  /** Resets the ends that `a` has of its connections to `b`, as a firewall may. `b` notices only if it can hear `a`. */
  resetOneEnd(a: MachineHandle, b: MachineHandle): void {
    for (const connection of [...this.#connections]) {
      const { localAddress: local, remoteAddress: remote } = connection;
      if (local === a.address && remote === b.address) connection.destroy(new Error("read ECONNRESET"));
    }
  }

  /**
   * Silently drops all further data of the connections that have been idle for `idleMs`, as a stateful firewall or NAT
   * does. New connections work. TCP keep-alive is not simulated, so it neither prevents nor detects this.
   * @param port affects only the connections to this port. Default: all
   * @returns the number of connections
   */
  forgetIdleConnections(idleMs: number, port?: number): number {
    let count = 0;
    for (const connection of this.#connections) {
      if ((port === undefined || connection.remotePort === port) && connection.forgetIfIdle(idleMs)) count++;
    }
    return count;
  }

  /** Closes the listeners and connections of a process that has exited. */
  closeAll(machine: MachineHandle): void {
    this.#forgetListeners(machine);
    for (const connection of [...this.#connections]) {
      if (connection.localAddress === machine.address) connection.orphan(true);
    }
  }

  /** Drops the listeners and connections of a machine that has lost power, without notifying the peers. */
  dropAllSilently(machine: MachineHandle): void {
    this.#forgetListeners(machine);
    for (const connection of [...this.#connections]) {
      if (connection.localAddress === machine.address) connection.orphan(false);
    }
  }

  #forgetListeners(machine: MachineHandle): void {
    for (const key of [...this.#endpoints.keys()]) {
      if (key.startsWith(`${machine.address} `)) this.#endpoints.delete(key);
    }
  }

  // --- The Link interface

  hasPower(address: string): boolean {
    return this.#machines.get(address)?.hasPower ?? false;
  }

  removeConnection(connection: SimConnection): void {
    this.#connections.delete(connection);
  }

  // --- The Network interface

  async #listen(
    machine: MachineHandle,
    options: ListenOptions,
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    const port = options.port === 0 ? this.#port() : options.port;
    const key = `${machine.address} ${port}`;
    if (this.#endpoints.has(key)) throw failure("EADDRINUSE", `${machine.address}:${port} is in use`);
    const endpoint = { process: machine.process, zeroCopyReads: options.zeroCopyReads ?? false, onConnection };
    this.#endpoints.set(key, endpoint);
    const close = async (): Promise<void> => {
      if (this.#endpoints.get(key) === endpoint) this.#endpoints.delete(key);
    };
    return { host: machine.address, port, close };
  }

  #port(): number {
    const port = this.#nextPort++;
    if (this.#nextPort > LAST_PORT) this.#nextPort = FIRST_EPHEMERAL_PORT;
    return port;
  }

  #connect(machine: MachineHandle, options: ConnectOptions): Connection {
    const { port, timeoutMs } = options;
    const host = this.names.get(options.host) ?? options.host;
    const local = { address: machine.address, port: this.#port() };
    const clientEnd = new SimConnection(this, machine.process, local, options.zeroCopyReads);
    this.#connections.add(clientEnd);
    if (!this.isAddressStale(machine.address, host))
      this.loop.after(this.latencyMs(machine.address, host), null, () => this.#attemptConnect(clientEnd, host, port));
    if (timeoutMs !== undefined) {
      machine.clock.setTimer(timeoutMs, () => {
        if (!clientEnd.isConnected) clientEnd.fail("ETIMEDOUT", `not connected after ${timeoutMs} ms`);
      });
    }
    return clientEnd;
  }

  /** Handles a connection attempt, and retries it while the host is unreachable. */
  #attemptConnect(clientEnd: SimConnection, host: string, port: number): void {
    if (clientEnd.isClosed) return;
    if (
      this.isPartitioned(clientEnd.localAddress, host) ||
      this.isPartitioned(host, clientEnd.localAddress) ||
      !this.hasPower(host)
    ) {
      this.loop.after(CONNECT_RETRY_MS, null, () => this.#attemptConnect(clientEnd, host, port));
      return;
    }
    const endpoint = this.#endpoints.get(`${host} ${port}`);
    if (endpoint === undefined) {
      this.loop.after(this.latencyMs(host, clientEnd.localAddress), null, () =>
        clientEnd.fail("ECONNREFUSED", `connect ECONNREFUSED ${host}:${port}`),
      );
      return;
    }
    const serverEnd = new SimConnection(this, endpoint.process, { address: host, port }, endpoint.zeroCopyReads);
    this.#connections.add(serverEnd);
    serverEnd.join(clientEnd);
    clientEnd.join(serverEnd);
    // The operating system accepts the connection even if the process is frozen.
    this.loop.after(0, endpoint.process, () => {
      endpoint.onConnection(serverEnd);
      serverEnd.markAccepted();
    });
    clientEnd.establish();
  }
}
