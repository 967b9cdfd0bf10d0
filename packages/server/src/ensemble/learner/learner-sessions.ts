import type { Zxid } from "@vivarium/core/protocol";
import {
  newSession,
  type ResumeAnswer,
  type Resumption,
  type Session,
  type SessionIds,
  type SessionPolicy,
} from "../../sessions/index.ts";

export interface LearnerSessionsOptions {
  readonly ids: SessionIds;
  readonly tickTimeMs: number;
  /** Sends REVALIDATE to the leader. The response is passed to `revalidated`. */
  sendRevalidate(sessionId: bigint, timeoutMs: number): void;
  /** Calls `action` once the transactions that are committed so far are applied, and before any later one is. */
  whenApplied(action: () => void): void;
}

/** The leader's reply to REVALIDATE. `zxid` is the transaction that the client's reads must follow, or -1. */
export interface Revalidation {
  readonly sessionId: bigint;
  readonly valid: boolean;
  readonly zxid: Zxid;
}

type RevalidationCallback = (reply: Revalidation) => void;

/**
 * Tracks sessions on a follower or observer. Only the leader knows which sessions are valid, and only the leader
 * expires them. A learner tracks the sessions of its own clients, and reports the active ones in its ping responses.
 *
 * @see Apache's LearnerSessionTracker
 */
export class LearnerSessions implements SessionPolicy {
  readonly #options: LearnerSessionsOptions;
  readonly #sessions = new Map<bigint, Session>();
  /** The sessions touched since the last ping response, with their timeouts. */
  readonly #touches = new Map<bigint, number>();
  /** The callbacks that wait for a REVALIDATE response, per session and in request order. */
  readonly #pendingRevalidations = new Map<
    bigint,
    { readonly timeoutMs: number; readonly callbacks: RevalidationCallback[] }
  >();
  /** When a ping response lists the pending revalidations again. */
  #nextListingMs = 0;

  constructor(options: LearnerSessionsOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#sessions.size;
  }

  get(id: bigint): Session | undefined {
    return this.#sessions.get(id);
  }

  all(): IterableIterator<Session> {
    return this.#sessions.values();
  }

  expirySets(): null {
    return null;
  }

  create(timeoutMs: number): Session {
    return this.#add(this.#options.ids.next(), timeoutMs);
  }

  #add(id: bigint, timeoutMs: number): Session {
    const session = this.#sessions.get(id) ?? newSession({ id, timeoutMs, isLocal: false });
    this.#sessions.set(id, session);
    this.touch(session, timeoutMs);
    return session;
  }

  resume({ id, timeoutMs }: Resumption, answer: ResumeAnswer): void {
    this.revalidate(id, timeoutMs, ({ valid, zxid }) =>
      this.#options.whenApplied(() => answer(valid ? this.#add(id, timeoutMs) : "expired", zxid)),
    );
  }

  /**
   * Checks with the leader whether a session is valid, for a client that reconnects to this server or to an observer
   * that it serves.
   */
  revalidate(id: bigint, timeoutMs: number, callback: RevalidationCallback): void {
    const callbacks = this.#pendingRevalidations.get(id)?.callbacks ?? [];
    callbacks.push(callback);
    this.#pendingRevalidations.set(id, { timeoutMs, callbacks });
    this.#options.sendRevalidate(id, timeoutMs);
  }

  /** Handles the leader's response to the oldest pending revalidation of this session. */
  revalidated(reply: Revalidation): void {
    const id = reply.sessionId;
    const callbacks = this.#pendingRevalidations.get(id)?.callbacks;
    const callback = callbacks?.shift();
    if (callbacks?.length === 0) this.#pendingRevalidations.delete(id);
    callback?.(reply);
  }

  touch(session: Session, timeoutMs: number): boolean {
    session.timeoutMs = timeoutMs;
    this.recordTouch(session.id, timeoutMs);
    return true;
  }

  /** Extends the session by a full timeout, because the protocol cannot request a shorter extension. */
  keepAlive(session: Session): void {
    this.touch(session, session.timeoutMs);
  }

  /**
   * Includes the session in the next ping response. It may belong to a local client or to the client of an observer.
   */
  recordTouch(id: bigint, timeoutMs: number): void {
    this.#touches.set(id, timeoutMs);
  }

  /**
   * Touches the session if it is known here. Sessions of other servers are not tracked until their clients connect to
   * this server.
   */
  track(id: bigint, timeoutMs: number): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) this.touch(session, timeoutMs);
  }

  take(session: Session): void {
    this.#sessions.set(session.id, session);
    this.touch(session, session.timeoutMs);
  }

  remove(id: bigint): void {
    this.#sessions.delete(id);
  }

  expire(): Session[] {
    return [];
  }

  /**
   * Returns the sessions touched since the last call, and those with a pending revalidation. A client cannot ping until
   * its revalidation completes, and the leader's response may be queued behind large transactions. Resumptions
   * cause pings, so listing the pending ones in every response would take quadratic bandwidth.
   */
  takeTouches(nowMs: number): { sessionId: bigint; timeOut: number }[] {
    if (nowMs >= this.#nextListingMs) {
      this.#nextListingMs = nowMs + this.#options.tickTimeMs / 4;
      for (const [id, { timeoutMs }] of this.#pendingRevalidations) this.recordTouch(id, timeoutMs);
    }
    const touches = Array.from(this.#touches, ([sessionId, timeOut]) => ({ sessionId, timeOut }));
    this.#touches.clear();
    return touches;
  }
}
