/**
 * Takes each request of an open connection to where it is carried out, in the order in which it came.
 *
 *   frame ─► auth, sasl, what we do not know: answered at once
 *         ─► write: prepared and proposed now; its reply waits for the commit
 *         ─► read, ping: answered now, or after this session's own earlier writes
 *
 * Reads of one session never wait for another's writes. While too many requests are unanswered, or a client does not
 * take its replies, the connection is not read; nothing is dropped or reordered. Source: client protocol facts,
 * sections 1, 4, 11 and 13.
 */
import { ProtocolError, Reader } from "@vivarium/core/jute";
import { ErrorCode, OpCode, opName, SpecialXid, TRACE_CONTEXT_OP } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { ClientConnection } from "../connections/client-connection.ts";
import { newRequest, type PendingRequest, type RequestFrame } from "../connections/intake.ts";
import { Reason } from "../connections/reading.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { RequestLimits } from "../service/server-limits.ts";
import type { Session } from "../sessions/session.ts";
import type { DataTree } from "../tree/index.ts";
import { AuthMeter } from "./auth-meter.ts";
import { Backlog } from "./backlog.ts";
import { HeavyWrites, LIGHT_WRITE_BYTES } from "./heavy-writes.ts";
import type { Identification } from "./identification.ts";
import { RecordMemory } from "./record-memory.ts";
import { RequestThrottle } from "./request-throttle.ts";
import { mayTakeLong, type Route, routeOf, sendsEvents } from "./routes.ts";
import type { Read, TrafficWatch } from "./traffic-watch.ts";

/** The record of a request that is refused without being looked at again. */
const NO_RECORD = { bytes: new Uint8Array(0), start: 0, end: 0 };
/** What a sync of the server's own has for a record: nobody is told of it. */
const BARRIER = { ...NO_RECORD };

/** Requests of one connection between looks at the clock. */
const REQUESTS_SLICE = 8;

/** What the dispatcher needs of the rest of the server. */
export interface Dispatch {
  readonly tree: DataTree;
  readonly clock: Clock;
  readonly limits: RequestLimits;
  readonly stats: ServerStats;
  readonly identification: Identification;
  /** Prepares and proposes a write; its reply comes by `completed`. False: the connection is to be closed. */
  submit(connection: ClientConnection, request: PendingRequest, reader: Reader): void;
  /** A sync that has to reach the leader first: `synced` follows. False: it may be answered like a read. */
  sync(connection: ClientConnection, request: PendingRequest): boolean;
  readonly read: Read;
  readonly traffic: TrafficWatch | undefined;
  lastProcessedZxid(): number;
  /** The client has sent a whole request by then. False: its session is ending, and nothing more is done in it. */
  showsLife(connection: ClientConnection, atMs: number): boolean;
  /** This turn of the event loop should do no more. */
  isTurnOver(): boolean;
  /** Drains the connection in a later turn. */
  postpone(connection: ClientConnection): void;
  /** The connection has sent what cannot be a request: close it, with one log line. */
  nonsense(connection: ClientConnection, error: ProtocolError): void;
  log(level: "info" | "warn", message: string, fields: Record<string, unknown>): void;
  /** Every request that was answered without a transaction passes here. */
  answered(connection: ClientConnection, request: PendingRequest, zxid: number): void;
}

export class RequestDispatcher {
  readonly #dispatch: Dispatch;
  readonly #reader = new Reader(new Uint8Array(0));
  /** The request that is answered as it is read: most are, and need no object of their own. */
  readonly #immediate = newRequest();
  /** Of the requests that wait. */
  readonly #records = new RecordMemory();
  readonly #read: Read;
  readonly #backlog: Backlog;
  readonly #authMeter: AuthMeter;
  readonly heavyWrites: HeavyWrites;
  readonly throttle: RequestThrottle;
  readonly traffic: TrafficWatch | undefined;

  constructor(dispatch: Dispatch) {
    this.#dispatch = dispatch;
    this.traffic = dispatch.traffic;
    this.#read = dispatch.traffic?.beginTerm(dispatch) ?? dispatch.read;
    const { tree, limits, stats } = dispatch;
    this.throttle = new RequestThrottle(limits, stats);
    this.#backlog = new Backlog(tree, limits);
    this.#authMeter = new AuthMeter({
      bytesPerSecond: limits.authBytesPerSecond,
      clock: dispatch.clock,
      wake: (connection) => this.#wake(connection),
      onDelayed: () => stats.authDelayed++,
    });
    this.heavyWrites = new HeavyWrites({ tree, limits, wake: (connection) => this.#wake(connection) });
  }

  /** Requests with an xid above 0 that are not yet answered. */
  get outstanding(): number {
    return this.throttle.outstanding;
  }

  /**
   * Carries out what has arrived on an open connection, as far as its limits and the turn's time let it. Nonsense closes
   * the connection.
   */
  drain(connection: ClientConnection, nowMs: number): void {
    const { frames, reading } = connection.intake;
    try {
      let taken = 0;
      while (connection.state === "open" && !reading.isHeldBack && frames.next()) {
        if (taken++ === 0 && !this.#showsLife(connection, nowMs)) return;
        const endsSlice = this.#request(connection, nowMs) || taken % REQUESTS_SLICE === 0;
        if (reading.isStoppedBy(Reason.weight)) return;
        if (!this.throttle.holdsBack(connection) && endsSlice && this.#dispatch.isTurnOver())
          return this.#dispatch.postpone(connection);
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#dispatch.nonsense(connection, error);
    }
  }

  /**
   * What was held back shows life of when it came. Mostly that is now, and the same number makes no new object. Who has
   * stood in line behind the heavy writes of others could not be heard meanwhile, and is not to lose its session for that.
   */
  #showsLife(connection: ClientConnection, nowMs: number): boolean {
    const { intake } = connection;
    if (intake.arrivedMs >= nowMs) return this.#dispatch.showsLife(connection, nowMs);
    if (this.heavyWrites.isTurnOf(connection)) intake.excuseUntil(nowMs);
    return this.#dispatch.showsLife(connection, intake.silentSinceMs);
  }

  /** Goes on reading connections whose reason to wait has gone. Called after replies left and after drains. */
  resume(nowMs: number): void {
    for (let next = this.throttle.next(); next !== undefined; next = this.throttle.next()) {
      if (next.intake.hasEnded || this.#dispatch.isTurnOver()) this.#dispatch.postpone(next);
      else this.drain(next, nowMs);
      next.intake.reading.goOn();
    }
  }

  /** The connection is over, and nobody waits for its answers. */
  closing(connection: ClientConnection): void {
    const { session } = connection;
    for (
      let request = connection.intake.pending.shift();
      request !== undefined;
      request = connection.intake.pending.shift()
    ) {
      if (session !== null && (request.frame === null || request.frame === BARRIER)) session.hasWritesUnderWay = true;
      this.throttle.release(connection, request);
      if (request.frame === null) this.throttle.orphaned();
      else this.heavyWrites.release(request);
    }
    this.throttle.forget(connection);
    this.heavyWrites.forget(connection);
    this.#authMeter.forget(connection);
  }

  /**
   * The session goes on on this connection. What it had asked for on one that broke is done before anything that it asks
   * for now: so whoever looks whether his node was made finds it. A sync without an answer waits for that.
   */
  resumed(connection: ClientConnection, session: Session): void {
    if (!session.hasWritesUnderWay) return;
    session.hasWritesUnderWay = false;
    const request: PendingRequest = { ...newRequest(), type: OpCode.sync, frame: BARRIER, isSyncing: true };
    this.throttle.admit(connection, request);
    connection.intake.syncs++;
    connection.intake.pending.push(request);
    if (!this.#dispatch.sync(connection, request)) this.synced(connection, request);
  }

  /** Takes up the current frame, or puts it back. Returns whether that may have taken long. */
  #request(connection: ClientConnection, nowMs: number): boolean {
    const { bytes, start, end } = connection.intake.frames;
    const reader = this.#reader;
    reader.reset(bytes, start, end);
    const xid = reader.int();
    const type = reader.int();
    const route = routeOf(type);
    const isImmediate = route === "read" && type !== OpCode.sync && connection.intake.pending.length === 0;
    const request = isImmediate ? this.#immediate : newRequest();
    request.xid = xid;
    request.type = type;
    request.receivedMs = connection.intake.arrivedMs;
    request.size = end - start;
    request.refusal = ErrorCode.OK;
    if (!isImmediate && !this.#hasRoom(connection, request, route)) {
      connection.intake.frames.putBack();
      connection.intake.reading.stop(Reason.weight);
    } else if (this.#admits(connection, request, route, nowMs)) {
      if (isImmediate) this.#answerRead(connection, request, reader);
      else this.#enqueue(connection, request, route);
    }
    return request.size + request.heavyBytes > LIGHT_WRITE_BYTES || mayTakeLong(type);
  }

  /** If there is none, `wake` follows when there is. */
  #hasRoom(connection: ClientConnection, request: PendingRequest, route: Route): boolean {
    const { intake } = connection;
    if (route === "write" || request.type === OpCode.sync) {
      intake.load.isAwaited = !this.#backlog.takesWrite(connection, request);
      return !intake.load.isAwaited && this.heavyWrites.hasRoom(connection, request, this.#reader);
    }
    // A write that is held is made by who its client was when he asked for it.
    intake.load.isAwaited =
      route === "read" ? !this.#backlog.takesRead(connection, request, this.#reader) : intake.heldWrites > 0;
    if (intake.load.isAwaited) return false;
    return (route !== "auth" && route !== "sasl") || this.#authMeter.admits(connection, request.size);
  }

  #wake(connection: ClientConnection): void {
    connection.intake.reading.lift(Reason.weight);
    this.#dispatch.postpone(connection);
    connection.intake.reading.goOn();
  }

  /** Counts a read or a write that is to be answered in its order. False: it is something else, and is dealt with. */
  #admits(connection: ClientConnection, request: PendingRequest, route: Route, nowMs: number): boolean {
    const { identification } = this.#dispatch;
    connection.countReceived();
    if (route === "auth" || route === "sasl") {
      identification[route](connection, request.xid, this.#reader);
      return false;
    }
    if (identification.refuses(connection, request.xid)) return false;
    if (route === "unimplemented") {
      this.#foreign(connection, request.xid, request.type);
      return false;
    }
    if (nowMs > request.receivedMs && this.#isStale(connection, request, nowMs)) return false;
    this.traffic?.asked(connection, request, this.#reader, nowMs);
    this.throttle.admit(connection, request);
    return true;
  }

  #enqueue(connection: ClientConnection, request: PendingRequest, route: Route): void {
    const reader = this.#reader;
    const { bytes, end } = reader;
    this.heavyWrites.begin(connection, request);
    connection.intake.pending.push(request);
    if (route === "write" && request.refusal === ErrorCode.OK) {
      if (connection.intake.syncs > 0) this.#hold(connection, request, this.#records.keep(bytes, reader.offset, end));
      else this.#dispatch.submit(connection, request, reader);
    } else if (request.type === OpCode.sync) {
      request.frame = this.#records.keep(bytes, reader.offset, end);
      request.isSyncing = true;
      connection.intake.syncs++;
      // On a leader with nothing on its way `synced` follows within this very call.
      if (!this.#dispatch.sync(connection, request)) this.synced(connection, request);
    } else {
      request.frame = this.#records.keep(bytes, reader.offset, end);
      if (connection.intake.pending.length === 1) this.drainPending(connection);
    }
  }

  /** What ZooKeeper's protocol does not let a client send. */
  #foreign(connection: ClientConnection, xid: number, type: number): void {
    if (type === TRACE_CONTEXT_OP && this.traffic?.takesTraces)
      return this.traffic.traced(connection, xid, this.#reader.ustring());
    connection.outlet.reply({ xid, zxid: -1, err: ErrorCode.UNIMPLEMENTED });
    this.#dispatch.log("warn", "refused a request that clients may not send", {
      type: opName(type),
      client: connection.describe(),
    });
    connection.close("unknown request");
  }

  /** A request that the throttles held back may be too old: then it is refused, or dropped with its connection. */
  #isStale(connection: ClientConnection, request: PendingRequest, nowMs: number): boolean {
    const { dropStaleRequests, throttledOpWaitTimeMs } = this.#dispatch.limits;
    const waitedMs = nowMs - request.receivedMs;
    this.#dispatch.stats.throttleWait.add(waitedMs);
    if (dropStaleRequests && waitedMs > (connection.session?.timeoutMs ?? 0)) {
      this.#dispatch.stats.staleRequestsDropped++;
      this.#dispatch.log("warn", "dropped a request older than its session's timeout, and its connection", {
        client: connection.describe(),
        waitedMs,
      });
      connection.close("stale request");
      return true;
    }
    const isSpared = request.type === OpCode.ping || request.type === OpCode.closeSession;
    if (throttledOpWaitTimeMs > 0 && waitedMs > throttledOpWaitTimeMs && !isSpared) {
      request.refusal = ErrorCode.THROTTLEDOP;
      this.#dispatch.stats.throttledOps++;
    }
    return false;
  }

  /** Answers a pending request, without a transaction, once those before it are answered. `err` may be OK for closeSession. */
  answer(connection: ClientConnection, request: PendingRequest, err: number): void {
    request.refusal = err;
    request.frame = NO_RECORD;
    this.drainPending(connection);
  }

  /** The leader has answered a sync: the request is a read from now on. */
  synced(connection: ClientConnection, request: PendingRequest): void {
    request.isSyncing = false;
    connection.intake.syncs--;
    this.#submitHeld(connection);
    this.drainPending(connection);
  }

  /**
   * A write behind a sync is not on its way before that is answered: it could be committed first, for the leader asks
   * its quorum about the sync, and what is read between the two would show it.
   */
  #hold(connection: ClientConnection, request: PendingRequest, frame: RequestFrame): void {
    request.frame = frame;
    request.isHeld = true;
    connection.intake.heldWrites++;
  }

  /** The writes up to the next sync that is not answered. */
  #submitHeld(connection: ClientConnection): void {
    if (connection.intake.heldWrites === 0) return;
    for (const request of connection.intake.pending.toArray()) {
      // An answer on the way can end the connection, and with it all that it has asked for.
      if (request.isSyncing || connection.state !== "open") return;
      if (!request.isHeld || request.frame === null) continue;
      const { bytes, start, end } = request.frame;
      request.frame = null;
      request.isHeld = false;
      connection.intake.heldWrites--;
      this.#reader.reset(bytes, start, end);
      this.#dispatch.submit(connection, request, this.#reader);
    }
  }

  /** After the connection's first pending write was answered: the reads that waited for it, up to the next write. */
  drainPending(connection: ClientConnection): void {
    const { pending } = connection.intake;
    for (let next = pending.peek(); next?.frame && !isWaiting(next); next = pending.peek()) {
      if (connection.isShed) return;
      this.#reader.reset(next.frame.bytes, next.frame.start, next.frame.end);
      if (this.#backlog.isOverrun(connection, next, this.#reader)) return this.#cutOff(connection);
      pending.shift();
      this.heavyWrites.release(next);
      if (next.frame === BARRIER) this.throttle.release(connection, next);
      else this.#answerRead(connection, next, this.#reader);
    }
    if (pending.length === 0 && connection.intake.load.clear()) this.#wake(connection);
  }

  #cutOff(connection: ClientConnection): void {
    const client = connection.describe();
    this.#dispatch.log("warn", "closed a connection whose reads have grown too large behind its write", { client });
    connection.close("it asks for more than it takes");
  }

  #answerRead(connection: ClientConnection, request: PendingRequest, reader: Reader): void {
    const { type } = request;
    const xid = type === OpCode.ping ? SpecialXid.ping : request.xid;
    // What may send events of its own is done before the reply begins, for packets cannot lie inside one another.
    const at = sendsEvents(type) ? -1 : connection.outlet.beginReply();
    const err = this.#err(connection, request, reader);
    const zxid = this.#dispatch.lastProcessedZxid();
    connection.outlet.finishReply(at === -1 ? connection.outlet.beginReply() : at, xid, zxid, err);
    this.traffic?.answered(request, err, zxid);
    this.#finish(connection, request, zxid);
  }

  #err(connection: ClientConnection, request: PendingRequest, reader: Reader): number {
    const isEmpty = request.type === OpCode.ping || request.type === OpCode.closeSession;
    if (request.refusal !== ErrorCode.OK || isEmpty) return request.refusal;
    return this.#read(connection, request.type, reader, connection.outlet.out);
  }

  #finish(connection: ClientConnection, request: PendingRequest, zxid: number): void {
    this.throttle.release(connection, request);
    this.#dispatch.answered(connection, request, zxid);
  }
}

/** It has its bytes still, and may not be carried out yet. */
function isWaiting({ isSyncing, isHeld }: PendingRequest): boolean {
  return isSyncing || isHeld;
}
