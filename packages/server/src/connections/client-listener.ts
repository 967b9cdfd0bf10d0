/**
 * Accepts clients, within the limits on their number, and turns what their sockets deliver into calls: four-letter
 * words, the ConnectRequest, then requests. Whatever nonsense a client sends closes its own connection and nothing else.
 *
 * What a turn of the event loop has no time for is done in the next ones:
 *
 *   bytes ─► frames ─┬───────────────────► requests ─► output ─► OutputQueue ─► sockets
 *                    └► LateQueue ─► ... ─►┘
 *
 * Source: client protocol facts, sections 1 and 14. @see NIOServerCnxnFactory
 */
import type { MemoryBudget } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import {
  type Clock,
  type Connection,
  FairPool,
  type HandshakeStage,
  IDLE_CONNECTION_MS,
  type Listener,
  type ListenOptions,
  type LogThrottle,
  type Network,
  TurnClock,
} from "@vivarium/core/runtime";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { ListeningTime } from "../sessions/listening-clock.ts";
import type { Watcher } from "../tree/index.ts";
import { ClientConnection, type ConnectionHost } from "./client-connection.ts";
import { isLoopback, originOf } from "./client-origin.ts";
import { LateQueue } from "./late-queue.ts";
import { ListenerHeartbeat } from "./listener-heartbeat.ts";
import { Newcomers } from "./newcomers.ts";
import type { Outlet } from "./outlet.ts";
import { OutputQueue } from "./output-queue.ts";
import { Reason } from "./reading.ts";
import { type SilenceLimits, SilentConnections } from "./silent-connections.ts";
import { TurnBudget } from "./turn-budget.ts";

export interface ListenerLimits extends SilenceLimits {
  /** Connections per client address; 0 or less: no limit. */
  maxClientCnxns: number;
  /** Connections altogether; 0 or less: no limit. */
  maxCnxns: number;
  /** Largest frame accepted (`jute.maxbuffer`). */
  maxFrameBytes: number;
  tickTimeMs: number;
}

/** Who serves the clients at present: one term as standalone server, leader, follower or observer. */
export interface ClientService {
  readonly mayHear: ConnectionHost["mayHear"];
  readonly watchBytesOf: ConnectionHost["watchBytesOf"];
  /** The current frame is the ConnectRequest. */
  connect(connection: ClientConnection, nowMs: number): void;
  /** More bytes of an open connection have arrived. */
  drain(connection: ClientConnection, nowMs: number): void;
  /** The connection's socket has taken what it was given. */
  drained(connection: ClientConnection, nowMs: number): void;
  /** The connection is over: what it has asked for is forgotten. */
  closing(connection: ClientConnection): void;
  /** The connection is held back. Unless its client is the cause, keeps its session alive for `forMs` and returns true. */
  keepAliveIfWaiting(connection: ClientConnection, forMs: number, nowMs: number): boolean;
}

export interface ListenerOptions {
  clock: Clock;
  limits: ListenerLimits;
  stats: ServerStats;
  log: LogThrottle;
  memoryBudget: MemoryBudget;
  /** The first four bytes as an integer: handles them and returns true if they are a four-letter word. */
  fourLetterWord(connection: ClientConnection, word: number): boolean;
}

/** One of the ports on which clients come. */
export interface ClientDoor {
  readonly network: Network;
  readonly handshakes: HandshakeStage;
  /** secureClientPort. */
  readonly isSecure: boolean;
}

/** What a client that speaks TLS begins with. */
const TLS_HANDSHAKE = 0x1603;
const TLS_REFUSED =
  "it speaks TLS, and this port does not: use the secureClientPort, or set client.portUnification to take both here";

export class ClientListener implements ConnectionHost {
  readonly stats: ServerStats;
  readonly clock: Clock;
  readonly memoryBudget: MemoryBudget;
  readonly turn: TurnClock;
  readonly budget: TurnBudget;
  /** The time during which this server could hear its clients. All their timeouts are measured in it. */
  readonly listening: ListeningTime;
  readonly #heartbeat: ListenerHeartbeat;
  readonly #host: ListenerOptions;
  readonly #connections = new Map<number, ClientConnection>();
  readonly #perAddress = new Map<string, number>();
  /** The connections that count towards maxCnxns. Empty if there is no such limit. */
  readonly #pool = new FairPool<ClientConnection>();
  readonly #silent: SilentConnections;
  readonly #output: OutputQueue;
  readonly #late: LateQueue;
  readonly #newcomers: Newcomers;
  #service: ClientService | null = null;
  /** By whether clients speak TLS there. */
  readonly #doors = new Map<boolean, { readonly listener: Listener; readonly handshakes: HandshakeStage }>();
  #nextId = 1;

  constructor(host: ListenerOptions) {
    this.#host = host;
    this.stats = host.stats;
    const { clock } = host;
    this.clock = clock;
    this.memoryBudget = host.memoryBudget;
    this.turn = new TurnClock(clock);
    this.budget = new TurnBudget(clock);
    this.#output = new OutputQueue({ clock, turn: this.turn, budget: this.budget });
    this.#late = new LateQueue({
      clock,
      budget: this.budget,
      attend: (connection, nowMs) => this.#attendToLate(connection, nowMs),
      attended: () => this.flush(),
    });
    this.#newcomers = new Newcomers(clock, (connection) => this.postpone(connection));
    const { tickTimeMs } = host.limits;
    this.#heartbeat = new ListenerHeartbeat({ clock, tickTimeMs, onHeartbeat: (nowMs) => this.#keepWaiting(nowMs) });
    this.listening = this.#heartbeat.listening;
    this.#silent = new SilentConnections({ ...host, budget: this.budget, listening: this.listening });
  }

  /** Null while there is nobody to serve: then only four-letter words are answered. */
  get service(): ClientService | null {
    return this.#service;
  }

  set service(service: ClientService | null) {
    this.#service = service;
    this.#newcomers.release();
  }

  /** Opens a port, or moves it: whoever is connected stays. @throws the error of listening, such as EADDRINUSE */
  async listen(
    { network, handshakes, isSecure }: ClientDoor,
    at: Required<Omit<ListenOptions, "host" | "lendsInput" | "onError">> & { host: string | undefined },
  ): Promise<{ host: string; port: number }> {
    const host = at.host === undefined ? {} : { host: at.host };
    const backlog = at.backlog > 0 ? { backlog: at.backlog } : {};
    const { port, keepAlive, busyPollMs, spareDescriptors, reusePort } = at;
    const options = { port, keepAlive, busyPollMs, spareDescriptors, reusePort, lendsInput: true, ...host, ...backlog };
    const onError = (error: Error) => {
      this.stats.connectionsRejected++;
      this.#host.log.warn("could not accept a connection", { error });
    };
    const before = this.#doors.get(isSecure)?.listener;
    // At another address of this machine the port is free only when it is given up here.
    const isFreed = before?.port === port;
    if (isFreed) await before.close();
    const listener = await network.listen({ ...options, onError }, (socket) =>
      handshakes.accept(socket, () => this.accept(socket, isSecure)),
    );
    this.#doors.set(isSecure, { listener, handshakes });
    this.#heartbeat.start();
    this.#silent.start();
    if (!isFreed) await before?.close();
    return { host: listener.host, port: listener.port };
  }

  /** Accepts no more; the connections that exist stay. */
  async close(): Promise<void> {
    this.#heartbeat.stop();
    this.#silent.stop();
    for (const { listener, handshakes } of this.#doors.values()) {
      await listener.close();
      handshakes.close();
    }
  }

  /** Connections in the middle of their handshake: they are not yet counted in `size`. */
  get shakingHands(): number {
    let count = 0;
    for (const { handshakes } of this.#doors.values()) count += handshakes.size;
    return count;
  }

  /** Takes up no more requests; what is under way goes on. */
  stopReading(): void {
    for (const connection of this.#connections.values()) {
      // One that is closed still waits for its client's end.
      if (connection.state === "closed") continue;
      connection.intake.reading.stop(Reason.limits);
    }
  }

  get size(): number {
    return this.#connections.size;
  }

  connections(): IterableIterator<ClientConnection> {
    return this.#connections.values();
  }

  expirySets(): Generator<readonly [dueMs: number, connections: ReadonlySet<ClientConnection>]> {
    return this.#silent.sets();
  }

  mayHear(...asked: Parameters<ConnectionHost["mayHear"]>): boolean {
    return this.service?.mayHear(...asked) ?? false;
  }

  watchBytesOf(watcher: Watcher): number {
    return this.service?.watchBytesOf(watcher) ?? 0;
  }

  closing(connection: ClientConnection): void {
    this.service?.closing(connection);
  }

  /** The term of service ends: its clients go, and look for a server that has one. */
  endService(reason: string): void {
    for (const connection of [...this.#connections.values()]) connection.close(reason);
    this.service = null;
  }

  /** The next leader is named already: whoever comes now waits a moment for it. */
  awaitSuccessor(): void {
    this.#newcomers.expect();
  }

  /** Breaks every connection off; what was written and has not left is lost. */
  abandon(): void {
    this.service = null;
    for (const connection of [...this.#connections.values()]) connection.abandon();
  }

  needsFlush(outlet: Outlet): void {
    this.#output.push(outlet);
  }

  /** Everything that was produced leaves, as far as the turn has time for it. */
  flush(): void {
    this.#output.flush();
  }

  /** What the connection has sent is done in a later turn. */
  postpone(connection: ClientConnection): void {
    this.#late.push(connection);
  }

  /** The connection has shown life: it is new, or has sent something whole. */
  touch(connection: ClientConnection, nowMs: number): void {
    this.#silent.touch(connection, nowMs);
  }

  /**
   * The pings of a client that the server holds back wait in its socket. Its session and its connection are kept for
   * one more tick, which is enough to read those pings once the server goes on.
   */
  #keepWaiting(nowMs: number): void {
    const { tickTimeMs } = this.#host.limits;
    for (const connection of this.#connections.values()) {
      const { intake } = connection;
      if (!intake.isLate && !intake.reading.isThrottled) continue;
      const isWaiting = this.#service?.keepAliveIfWaiting(connection, tickTimeMs, nowMs) ?? false;
      // A client does not wait long for its ConnectResponse, and an unread socket would not show that it has left.
      if (isWaiting && connection.state === "open") this.#silent.keepAlive(connection, tickTimeMs, nowMs);
    }
  }

  /** Takes a connection whose handshake is through, if the limits allow it. */
  accept(socket: Connection, isSecure: boolean): void {
    const { limits, clock, log } = this.#host;
    const address = socket.remoteAddress;
    const origin = originOf(socket, isSecure);
    const fromAddress = this.#perAddress.get(origin) ?? 0;
    if (limits.maxClientCnxns > 0 && fromAddress >= limits.maxClientCnxns) {
      this.stats.connectionsRejected++;
      log.warn("refused a client: too many connections from its address", {
        address,
        maxClientCnxns: limits.maxClientCnxns,
      });
      return socket.destroy();
    }
    if (limits.maxCnxns > 0 && this.#pool.size >= limits.maxCnxns && !this.#evictFor(socket)) {
      this.stats.connectionsRejected++;
      log.warn("refused a client: too many connections", { address, maxCnxns: limits.maxCnxns });
      return socket.destroy();
    }
    const nowMs = clock.monotonicMs();
    const connection = new ClientConnection({
      id: this.#nextId++,
      socket,
      isSecure,
      host: this,
      maxFrameBytes: limits.maxFrameBytes,
      nowMs,
      wallMs: clock.wallMs(),
    });
    if (socket.security === undefined) {
      if (isLoopback(address)) this.stats.plainFromHere++;
      else this.stats.plainFromElsewhere++;
    }
    this.#connections.set(connection.id, connection);
    this.#perAddress.set(origin, fromAddress + 1);
    if (limits.maxCnxns > 0) this.#pool.add(connection, poolAddressOf(socket));
    this.touch(connection, nowMs);
    socket.onData = (chunk) => this.#received(connection, chunk);
    socket.onDrain = () => this.#drained(connection);
    socket.onEnd = () => this.#ended(connection);
    socket.onClose = (error) => this.#gone(connection, error);
    connection.memory.update();
  }

  /** At maxCnxns: closes an idle connection, or one of the address with the most. @returns whether there was one */
  #evictFor(socket: Connection): boolean {
    const { clock, limits, log } = this.#host;
    const wallMs = clock.wallMs();
    const isIdle = ({ state, figures }: ClientConnection): boolean =>
      state !== "open" && state !== "establishing" && wallMs - figures.establishedMs >= IDLE_CONNECTION_MS;
    const victim = this.#pool.evictFor(poolAddressOf(socket), isIdle);
    if (victim === undefined) return false;
    const reason = isIdle(victim) ? "it has no session" : "its address has the most connections";
    log.warn("closed a connection to admit another client: maxCnxns is reached", {
      client: victim.describe(),
      reason,
      maxCnxns: limits.maxCnxns,
    });
    victim.close(`maxCnxns is reached, and ${reason}`);
    victim.socket.destroy();
    return true;
  }

  #received(connection: ClientConnection, chunk: Uint8Array): void {
    if (connection.state === "closed" || connection.state === "answering" || connection.isShed) return;
    const { intake } = connection;
    const nowMs = this.#host.clock.monotonicMs();
    intake.arrivedMs = nowMs;
    this.stats.bytesReceived += chunk.length;
    intake.frames.append(chunk);
    if (this.#hasTime(nowMs)) {
      this.#advance(connection, nowMs);
      intake.frames.keep();
      this.#output.gather(connection.outlet, nowMs);
    } else {
      intake.frames.keep();
      this.postpone(connection);
    }
    connection.memory.update();
    this.budget.end();
  }

  /** Nobody waits from an earlier turn, and this one has time left. */
  #hasTime(nowMs: number): boolean {
    return this.budget.begin(nowMs) && this.#late.isEmpty;
  }

  #attendToLate(connection: ClientConnection, nowMs: number): void {
    this.#advance(connection, nowMs);
    connection.intake.frames.keep();
    connection.memory.update();
    if (connection.intake.hasEnded && !connection.intake.isLate) endWith(connection);
  }

  #ended(connection: ClientConnection): void {
    connection.intake.end();
    if (this.#hasTime(this.#host.clock.monotonicMs())) endWith(connection);
    else this.postpone(connection);
    this.budget.end();
  }

  #drained(connection: ClientConnection): void {
    connection.outlet.taken();
    const nowMs = this.#host.clock.monotonicMs();
    this.budget.begin(nowMs);
    this.service?.drained(connection, nowMs);
    this.flush();
    this.budget.end();
  }

  /** Closes a connection that has sent what nobody can understand, with one log line. */
  nonsense(connection: ClientConnection, error: ProtocolError): void {
    this.#host.log.warn("closed a connection that sent nonsense", {
      client: connection.describe(),
      problem: error.message,
    });
    connection.close("nonsense");
  }

  #advance(connection: ClientConnection, nowMs: number): void {
    try {
      this.#takeUp(connection, nowMs);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.nonsense(connection, error);
    }
  }

  #takeUp(connection: ClientConnection, nowMs: number): void {
    if (connection.state === "new") {
      const first = connection.intake.frames.peekInt();
      if (first === undefined || this.#host.fourLetterWord(connection, first)) return;
      if (first >>> 16 === TLS_HANDSHAKE) throw new ProtocolError(TLS_REFUSED);
      if (this.#newcomers.keep(connection)) return;
      if (!connection.intake.frames.next()) return;
      connection.countReceived();
      this.touch(connection, nowMs);
      if (this.service === null) {
        this.stats.connectionsUnserved++;
        return connection.close("this server is not in service");
      }
      this.service.connect(connection, nowMs);
    }
    if (connection.state === "open") this.service?.drain(connection, nowMs);
  }

  #gone(connection: ClientConnection, error: Error | null): void {
    if (!this.#connections.delete(connection.id)) return;
    connection.memory.close();
    if (connection.isShed) connection.outlet.taken();
    connection.intake.frames.clear();
    this.#silent.remove(connection);
    this.#pool.delete(connection);
    const origin = originOf(connection.socket, connection.isSecure);
    const left = (this.#perAddress.get(origin) ?? 1) - 1;
    if (left === 0) this.#perAddress.delete(origin);
    else this.#perAddress.set(origin, left);
    if (connection.state !== "closed") this.stats.connectionsDropped++;
    connection.close(error?.message ?? "closed by its client");
  }
}

/** The sessions of the in-process gateway have one share together, so that HTTP callers cannot displace all other clients. */
function poolAddressOf({ isInside, remoteAddress }: Connection): string {
  return isInside === true ? "gateway" : remoteAddress;
}

/** The client will say no more, but still gets the answer to its four-letter word, and what waits for room is done. */
function endWith(connection: ClientConnection): void {
  if (connection.state === "answering" || connection.intake.reading.waitsForRoom) return;
  connection.outlet.flush();
  connection.socket.end();
}
