import type { Zxid } from "@vivarium/core/protocol";
import type { Session } from "./session.ts";

/**
 * Creates, validates and expires sessions. Each role has an implementation:
 *
 *   role                 implementation        validated by   expired by
 *   standalone, leader   SessionTracker        this server    this server
 *   follower, observer   LearnerSessions       the leader     the leader, to which activity is reported
 *   without a quorum     UnreachableSessions   not possible   not possible
 *
 * Global sessions start and end with transactions, which every implementation is notified of. Local sessions have a
 * separate SessionTracker (see `Sessions`).
 */
export interface SessionPolicy {
  /**
   * The number of known sessions: all sessions if this server expires them, otherwise those that its clients have used.
   */
  readonly size: number;
  get(id: bigint): Session | undefined;
  all(): Iterable<Session>;
  /** The sessions by the monotonic time at which they expire; null if this server does not expire them. */
  expirySets(nowMs: number): Iterable<readonly [dueMs: number, sessions: ReadonlySet<Session>]> | null;

  /** Creates a session. The client is answered once the createSession transaction is applied. */
  create(timeoutMs: number, nowMs: number): Session;
  /** Resumes a session with a new timeout. `answer` is called once, possibly asynchronously. */
  resume(resumption: Resumption, answer: ResumeAnswer): void;
  /** Records client activity. Returns false if the session must not be served, because it is closing. */
  touch(session: Session, timeoutMs: number, nowMs: number): boolean;
  /** Keeps the session from expiring for `forMs`, because the server is not reading from its client. */
  keepAlive(session: Session, forMs: number, nowMs: number): void;
  /** Tracks a session that a transaction has created, on this or another server. */
  track(id: bigint, timeoutMs: number, nowMs: number): void;
  /** Takes over a local session that is being upgraded to a global one, or the session of a held connection. */
  take(session: Session, nowMs: number): void;
  /** Removes a session that a transaction has closed. */
  remove(id: bigint): void;
  /** Returns up to `limit` timed-out sessions that this server must close. */
  expire(nowMs: number, limit: number): Session[];
}

/**
 * The result of resuming a session. "unknown" means that it cannot be validated here and the client must try another
 * server.
 */
type ResumeResult = Session | "expired" | "unknown";

/** @param zxid the transaction that the client's reads must follow, if the leader has named one */
export type ResumeAnswer = (session: ResumeResult, zxid?: Zxid) => void;

export interface Resumption {
  readonly id: bigint;
  readonly timeoutMs: number;
  readonly nowMs: number;
}
