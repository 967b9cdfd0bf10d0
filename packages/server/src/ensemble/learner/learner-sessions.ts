import type { Clock } from "@vivarium/core/runtime";
import {
  newSession,
  type ResumeResult,
  type Resumption,
  type Session,
  type SessionIds,
  type SessionPolicy,
} from "../../sessions/index.ts";

export interface LearnerSessionsOptions {
  readonly ids: SessionIds;
  /**
   * Set if this server has a lease. It then stops serving a session that has been idle for its timeout (`dueMs`), which
   * the leader may be expiring at that moment.
   */
  readonly leaseClock?: Clock | undefined;
  /** Sends REVALIDATE to the leader. The response is passed to `revalidated`. */
  sendRevalidate(sessionId: bigint, timeoutMs: number): void;
}

type RevalidationCallback = (isAlive: boolean) => void;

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
    this.#renew(session, timeoutMs);
    return session;
  }

  resume({ id, timeoutMs }: Resumption, callback: (session: ResumeResult) => void): void {
    this.revalidate(id, timeoutMs, (isAlive) => callback(isAlive ? this.#add(id, timeoutMs) : "expired"));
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
  revalidated(id: bigint, isAlive: boolean): void {
    const callbacks = this.#pendingRevalidations.get(id)?.callbacks;
    const callback = callbacks?.shift();
    if (callbacks?.length === 0) this.#pendingRevalidations.delete(id);
    callback?.(isAlive);
  }

  touch(session: Session, timeoutMs: number): boolean {
    const nowMs = this.#options.leaseClock?.monotonicMs();
    if (nowMs !== undefined && nowMs >= session.dueMs) return false;
    this.#renew(session, timeoutMs, nowMs);
    return true;
  }

  #renew(session: Session, timeoutMs: number, nowMs = this.#options.leaseClock?.monotonicMs()): void {
    session.timeoutMs = timeoutMs;
    if (nowMs !== undefined) session.dueMs = Math.floor(nowMs) + timeoutMs;
    this.recordTouch(session.id, timeoutMs);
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
    this.#renew(session, session.timeoutMs);
  }

  remove(id: bigint): void {
    this.#sessions.delete(id);
  }

  expire(): Session[] {
    return [];
  }

  /**
   * Returns the sessions touched since the last call, and those with a pending revalidation. A client cannot ping until
   * its revalidation completes, and the leader's response may be queued behind large transactions.
   */
  takeTouches(): { sessionId: bigint; timeOut: number }[] {
    for (const [id, { timeoutMs }] of this.#pendingRevalidations) this.recordTouch(id, timeoutMs);
    const touches = Array.from(this.#touches, ([sessionId, timeOut]) => ({ sessionId, timeOut }));
    this.#touches.clear();
    return touches;
  }
}
