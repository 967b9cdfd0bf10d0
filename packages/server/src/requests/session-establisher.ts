import { BorrowedReader, encode } from "@vivarium/core/jute";
import { ConnectRequest, ConnectResponse, PASSWORD_BYTES, sessionHex, TRACES_BYTE } from "@vivarium/core/protocol";
import type { SessionPasswords } from "../auth/index.ts";
import type { ClientConnection, ConnectionKind } from "../connections/index.ts";
import { LONG_XID_VERSION } from "../extensions/index.ts";
import type { ResumeAnswer, Resumption, Session, SessionFloodLimit, Sessions } from "../sessions/index.ts";

export interface SessionEstablisherHost {
  readonly sessions: Pick<Sessions, "create" | "local">;
  /** Whether the server has no quorum and serves only clients that accept read-only mode. */
  readonly isReadOnly: boolean;
  /** Whether clients may negotiate sending trace context. */
  readonly acceptsTraceContext: boolean;
  readonly passwords: SessionPasswords;
  readonly flood: SessionFloodLimit;
  readonly limits: { minSessionTimeoutMs: number; maxSessionTimeoutMs: number };
  lastProcessedZxid(): number;
  /** Whether this server's history began with `vivarium restore` or `vivarium recover`. */
  isRestored(): boolean;
  /** Syncs with the leader, and reports whether that succeeded. The leader confirms a sync with a quorum. */
  sync(done: (isSynced: boolean) => void): void;
  /** False if the server is about to stop, and this client should use another. */
  admitsSession(sessionId: bigint): boolean;
  admit(kind: ConnectionKind, nowMs: number): boolean;
  /** Makes this the session's connection on this server, and closes its previous one. */
  claim(sessionId: bigint, connection: ClientConnection): void;
  /** Submits a createSession transaction. `established` answers the client once it is applied. */
  createSession(connection: ClientConnection, session: Session): void;
  /** See `Sessions.resume`. */
  resume(resumption: Resumption, answer: ResumeAnswer): void;
  /** Called after a resumed session is attached. Must call `established` and start processing requests. */
  resumed(connection: ClientConnection, session: Session): void;
  log(level: "info" | "warn", message: string, fields: Record<string, unknown>): void;
}

/**
 * Handles a ConnectRequest: creates a session, resumes one, or refuses the client.
 *
 *   ConnectRequest ─► throttle ─► zxid check ─► clamp timeout ─┬─► new session: createSession transaction
 *                                                              └─► existing session: check password, then liveness
 *
 * Resuming with the correct password closes the session's previous connection. Unlike in Apache ZooKeeper, an attacker
 * who knows only the session ID cannot cause that. An expired session is reported to the client as timeout 0.
 */
export class SessionEstablisher {
  readonly #host: SessionEstablisherHost;
  /** Connections whose ConnectRequest had no read-only byte. Their response must not have one either. */
  readonly #oldClients = new WeakSet<ClientConnection>();
  /** Connections that negotiated trace context. Their response confirms it. */
  readonly #tracing = new WeakSet<ClientConnection>();

  constructor(host: SessionEstablisherHost) {
    this.#host = host;
  }

  /** Handles the ConnectRequest that is the connection's current frame. */
  connect(connection: ClientConnection, nowMs: number): void {
    const { bytes, start, end } = connection.receiveBuffer.frames;
    const reader = new BorrowedReader(bytes, start, end);
    const request = ConnectRequest.read(reader);
    if (reader.remaining === 0) this.#oldClients.add(connection);
    const mayBeReadOnly = reader.remaining > 0 && reader.bool();
    if (this.#host.acceptsTraceContext && reader.remaining === 1 && reader.byte() === TRACES_BYTE)
      this.#tracing.add(connection);

    if (connection.socket.isInProcess !== true && !this.#host.admitsSession(request.sessionId))
      return this.#refuse(connection, "the server is stopping", request);
    const isNew = request.sessionId === 0n;
    const kind = this.#host.sessions.local === null ? "global" : "local";
    if (!this.#host.admit(isNew ? kind : "renew", nowMs)) {
      return this.#refuse(connection, "the connection throttle has no tokens left", request);
    }
    if (this.#host.isReadOnly && !mayBeReadOnly) {
      return this.#refuse(
        connection,
        "this server has no quorum, and the client does not accept read-only mode",
        request,
      );
    }
    if (request.lastZxidSeen > this.#host.lastProcessedZxid()) return this.#refuseLaterZxid(connection, request);
    if (isNew && !this.#host.flood.admits(connection.socket.remoteAddress, nowMs)) {
      const reason =
        "sessions use too much memory and this address opens many: close unused sessions, or raise bufferMemoryLimit";
      return this.#refuse(connection, reason, request);
    }
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#host.limits;
    const timeoutMs = Math.min(Math.max(request.timeOut, minSessionTimeoutMs), maxSessionTimeoutMs);
    connection.state = "establishing";
    if (isNew) this.#create(connection, timeoutMs, nowMs);
    else this.#resume(connection, { sessionId: request.sessionId, passwd: request.passwd, timeoutMs }, nowMs);
  }

  /**
   * Refuses a client that has seen a later zxid than this server has, so that it tries another server.
   *
   * After a restore, the zxid may belong to the replaced history, and every server would refuse the client forever. That
   * is certain if the zxid is still later after a sync. The client is then told that its session has expired.
   */
  #refuseLaterZxid(connection: ClientConnection, request: { sessionId: bigint; lastZxidSeen: number }): void {
    const refuse = () => this.#refuse(connection, "the client has seen a later zxid than this server has", request);
    if (request.sessionId === 0n || this.#host.isReadOnly || !this.#host.isRestored()) return refuse();
    connection.state = "establishing";
    this.#host.sync((isSynced) => {
      if (connection.state !== "establishing") return;
      if (isSynced && request.lastZxidSeen > this.#host.lastProcessedZxid())
        this.#refuseAsExpired(connection, request.sessionId);
      else refuse();
    });
  }

  #refuse(connection: ClientConnection, reason: string, request: Record<string, unknown>): void {
    this.#host.log("info", "refused a connection", {
      client: connection.describe(),
      reason,
      lastZxidSeen: request["lastZxidSeen"],
    });
    connection.close(reason);
  }

  #create(connection: ClientConnection, timeoutMs: number, nowMs: number): void {
    const session = this.#host.sessions.create(timeoutMs, nowMs);
    this.#host.claim(session.id, connection);
    connection.session = session;
    this.#host.createSession(connection, session);
  }

  #resume(
    connection: ClientConnection,
    request: { sessionId: bigint; passwd: Uint8Array | null; timeoutMs: number },
    nowMs: number,
  ): void {
    const { sessionId, timeoutMs } = request;
    if (!this.#host.passwords.verify(sessionId, request.passwd)) return this.#refuseAsExpired(connection, sessionId);
    this.#host.claim(sessionId, connection);
    this.#host.resume({ id: sessionId, timeoutMs, nowMs }, (session, zxid = -1) => {
      if (connection.state !== "establishing") return;
      if (session === "expired") return this.#refuseAsExpired(connection, sessionId);
      if (session === "unknown") return connection.close("the session cannot be validated without a quorum");
      connection.session = session;
      connection.resumptionZxid = zxid;
      this.#host.resumed(connection, session);
    });
  }

  #refuseAsExpired(connection: ClientConnection, sessionId: bigint): void {
    this.#host.log("info", "a client tried to resume an expired session or sent a wrong password", {
      client: connection.peer,
      session: `0x${sessionHex(sessionId)}`,
    });
    this.#sendConnectResponse(connection, { timeOut: 0, sessionId: 0n, passwd: new Uint8Array(PASSWORD_BYTES) });
    connection.close("session expired");
  }

  /** Sends the ConnectResponse. Requests that have already arrived may be processed afterwards. */
  established(connection: ClientConnection, session: Session): void {
    if (connection.state !== "establishing") return;
    connection.state = "open";
    this.#sendConnectResponse(connection, {
      timeOut: session.timeoutMs,
      sessionId: session.id,
      passwd: this.#host.passwords.of(session.id),
    });
  }

  #sendConnectResponse(
    connection: ClientConnection,
    answer: { timeOut: number; sessionId: bigint; passwd: Uint8Array },
  ): void {
    const protocolVersion = connection.sendBuffer.hasLongXids ? LONG_XID_VERSION : 0;
    const record = encode(ConnectResponse, { protocolVersion, ...answer });
    const tail = this.#oldClients.has(connection) ? [] : [this.#host.isReadOnly ? 1 : 0];
    if (this.#tracing.has(connection)) tail.push(TRACES_BYTE);
    const packet = new Uint8Array(4 + record.length + tail.length);
    new DataView(packet.buffer).setInt32(0, record.length + tail.length);
    packet.set(record, 4);
    packet.set(tail, 4 + record.length);
    connection.sendBuffer.send(packet);
  }
}
