import { ClientLivenessMonitors, type DetectorChoice } from "@vivarium/core/failure-detector";
import { ErrorCode, type Zxid } from "@vivarium/core/protocol";
import { ExpiryQueue } from "./expiry-queue.ts";
import { type ListeningTime, NEVER_STALLED } from "./listening-clock.ts";
import type { Session } from "./session.ts";
import type { SessionIds } from "./session-ids.ts";
import type { ResumeAnswer, Resumption, SessionPolicy } from "./session-policy.ts";

/** The owner of sessions whose clients are connected to this server. Each learner is the owner for its clients. */
export const OWN_CLIENTS: object = Object.freeze({});

export interface SessionTrackerOptions {
  /** Width of an expiry bucket: `tickTime`. */
  tickTimeMs: number;
  ids: SessionIds;
  /** The clock for deadlines. Default: monotonic time, without excluding stalls. */
  listening?: ListeningTime;
  /** Whether this tracker holds local sessions. Default false. */
  isLocal?: boolean;
  /**
   * Extends the timeout of a client that is known to pause, up to `maxSessionTimeoutMs`. It never shortens a timeout.
   */
  sessionDetector?: DetectorChoice | undefined;
  maxSessionTimeoutMs?: number;
  /** Logs that a session was resumed, and calls `done` once its client may be answered. Default: nothing is logged. */
  logResumption?: ((sessionId: bigint, done: (zxid: Zxid) => void) => void) | undefined;
}

/**
 * Tracks sessions and their expiry deadlines. It is a synchronous state machine: each call passes in the time.
 *
 *   create ─► live ─touch─► live ─(no touch for its timeout)─► closing ─closeSession applied─► removed
 *
 * A closing session stays known until its closeSession transaction is applied, and its requests in flight get
 * SESSIONEXPIRED. A session's owner is the server that its client is connected to; requests through another server get
 * SESSIONMOVED. Only a leader or standalone server expires global sessions. Every server expires its local sessions.
 *
 * Callers pass monotonic time. Deadlines are kept in listening time (`ListeningClock`), which excludes this server's
 * stalls.
 *
 * @see SessionTrackerImpl
 */
export class SessionTracker implements SessionPolicy {
  readonly #sessions = new Map<bigint, Session>();
  readonly #expiry: ExpiryQueue<Session>;
  readonly #ids: SessionIds;
  readonly #listening: ListeningTime;
  readonly #isLocal: boolean;
  readonly #monitors: ClientLivenessMonitors | undefined;
  readonly #maxTimeoutMs: number;
  readonly #logResumption: SessionTrackerOptions["logResumption"];

  constructor(options: SessionTrackerOptions) {
    const { tickTimeMs, ids, isLocal = false, sessionDetector, maxSessionTimeoutMs = 0 } = options;
    this.#listening = options.listening ?? NEVER_STALLED;
    this.#monitors = sessionDetector && new ClientLivenessMonitors(sessionDetector);
    this.#maxTimeoutMs = maxSessionTimeoutMs;
    this.#logResumption = options.logResumption;
    this.#isLocal = isLocal;
    this.#expiry = new ExpiryQueue(tickTimeMs);
    this.#ids = ids;
  }

  get size(): number {
    return this.#sessions.size;
  }

  get(id: bigint): Session | undefined {
    return this.#sessions.get(id);
  }

  /** Tracks sessions recovered from disk. Each gets its full timeout, and `extraMs` more. */
  adopt(timeouts: ReadonlyMap<bigint, number>, nowMs: number, extraMs = 0): void {
    for (const [id, timeoutMs] of timeouts) {
      const session = this.track(id, timeoutMs, nowMs);
      if (extraMs > 0) this.keepAlive(session, timeoutMs + extraMs, nowMs);
    }
  }

  create(timeoutMs: number, nowMs: number): Session {
    return this.track(this.#ids.next(), timeoutMs, nowMs);
  }

  resume({ id, timeoutMs, nowMs }: Resumption, answer: ResumeAnswer): void {
    const session = this.claim({ id, timeoutMs, nowMs, owner: OWN_CLIENTS });
    if (this.get(id) === undefined || this.#logResumption === undefined) return answer(session ?? "expired");
    // A closing session is logged too: its closeSession may be lost, and its old connection must not continue then.
    this.#logResumption(id, (zxid) => answer(session === null || session.closing ? "expired" : session, zxid));
  }

  /** Transfers the session to `owner`. Returns null if it is closing or unknown. */
  claim({ id, timeoutMs, nowMs, owner }: Resumption & { readonly owner: object | null }): Session | null {
    const session = this.#sessions.get(id);
    if (session === undefined || !this.touch(session, timeoutMs, nowMs)) return null;
    session.owner = owner;
    return session;
  }

  /** Starts tracking a session, or gives a known one its new timeout. */
  track(id: bigint, timeoutMs: number, nowMs: number): Session {
    let session = this.#sessions.get(id);
    if (session === undefined) {
      session = newSession({ id, timeoutMs, isLocal: this.#isLocal });
      this.#sessions.set(id, session);
    }
    this.touch(session, timeoutMs, nowMs);
    return session;
  }

  take(session: Session, nowMs: number): void {
    this.#sessions.set(session.id, session);
    this.touch(session, session.timeoutMs, nowMs);
  }

  /** Gives every session its full timeout again after a period without service, and removes closing sessions. */
  renew(nowMs: number): void {
    for (const session of this.#sessions.values()) {
      if (!this.touch(session, session.timeoutMs, nowMs)) this.remove(session.id);
    }
  }

  /** Records client activity. Returns false if the session is closing. */
  touch(session: Session, timeoutMs: number, nowMs: number): boolean {
    if (session.closing) return false;
    session.timeoutMs = timeoutMs;
    const activityMs = this.#listening.at(nowMs);
    const detectorTimeoutMs = this.#monitors?.recordActivity(session, timeoutMs, activityMs) ?? 0;
    session.maxSilenceMs = Math.max(timeoutMs, Math.min(detectorTimeoutMs, this.#maxTimeoutMs));
    this.#expiry.touch(session, session.maxSilenceMs, activityMs);
    return true;
  }

  keepAlive(session: Session, forMs: number, nowMs: number): void {
    this.#expiry.keep(session, forMs, this.#listening.at(nowMs));
  }

  /** Returns OK if the session may send requests through this owner, otherwise the error code. */
  check(id: bigint, owner: object | null): number {
    const session = this.#sessions.get(id);
    if (session === undefined || session.closing) return ErrorCode.SESSIONEXPIRED;
    if (owner === null) return ErrorCode.OK;
    if (session.owner === null) session.owner = owner;
    return session.owner === owner ? ErrorCode.OK : ErrorCode.SESSIONMOVED;
  }

  setClosing(id: bigint): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    session.closing = true;
    this.#expiry.remove(session);
  }

  remove(id: bigint): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#expiry.remove(session);
    this.#sessions.delete(id);
  }

  /** Marks up to `limit` timed-out sessions as closing, and returns them. */
  expire(nowMs: number, limit: number): Session[] {
    const due = this.#expiry.takeDue(this.#listening.at(nowMs), limit);
    for (const session of due) session.closing = true;
    return due;
  }

  all(): IterableIterator<Session> {
    return this.#sessions.values();
  }

  expirySets(nowMs: number): Generator<readonly [dueMs: number, sessions: ReadonlySet<Session>]> {
    return this.#expiry.sets(Math.round(this.#listening.stalledMs(nowMs)));
  }
}

export function newSession({ id, timeoutMs, isLocal }: Pick<Session, "id" | "timeoutMs" | "isLocal">): Session {
  return {
    id,
    timeoutMs,
    maxSilenceMs: timeoutMs,
    isLocal,
    closing: false,
    owner: null,
    hasWritesInFlight: false,
    dueMs: 0,
    keptUntilMs: 0,
  };
}
