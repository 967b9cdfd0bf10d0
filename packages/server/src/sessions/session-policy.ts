/**
 * Who makes sessions, who knows whether they live, and who ends them. Each role has its form of it, and the rest of a
 * server does not ask which:
 *
 *   role                 form              whether a session lives      who ends the silent ones
 *   standalone, leader   SessionTracker    it knows                     it does
 *   follower, observer   LearnerSessions   it asks the leader           the leader, who hears of each sign of life
 *   without a quorum     UnreachableSessions   nobody                   nobody
 *
 * Such sessions begin and end with transactions, of which every form is told. Those that only one server knows have a
 * SessionTracker to themselves there (`Sessions`).
 */
import type { Session } from "./session.ts";

export interface SessionPolicy {
  /** Sessions known here: all there are where this server ends them, else those that its clients have had. */
  readonly size: number;
  get(id: bigint): Session | undefined;
  all(): Iterable<Session>;
  /** The sessions by the monotonic time at which they expire; null if this server does not expire them. */
  expirySets(nowMs: number): Iterable<readonly [dueMs: number, sessions: ReadonlySet<Session>]> | null;

  /** A session for a client that has none. Its client hears of it once its transaction is applied. */
  create(timeoutMs: number, nowMs: number): Session;
  /** A client has come back to its session, with a new timeout. `answer` is called once, perhaps later. */
  resume(asked: Resumption, answer: (session: Resumed) => void): void;
  /** The session's client has shown life. False: the session is ending, and nothing more is done in it. */
  touch(session: Session, timeoutMs: number, nowMs: number): boolean;
  /** The session's client cannot be heard through no fault of its own: the session must not expire within `forMs`. */
  keepAlive(session: Session, forMs: number, nowMs: number): void;
  /** A transaction has begun this session, here or elsewhere. */
  track(id: bigint, timeoutMs: number, nowMs: number): void;
  /** A session that only this server knew belongs to everybody from now on. */
  take(session: Session, nowMs: number): void;
  /** A transaction has ended it. */
  remove(id: bigint): void;
  /** Up to `limit` sessions that this server has to end, because their time is over. */
  expire(nowMs: number, limit: number): Session[];
}

/** The session; or it is gone; or nobody who knows can be asked, and its client has to try another server. */
export type Resumed = Session | "expired" | "unknown";

export interface Resumption {
  readonly id: bigint;
  readonly timeoutMs: number;
  readonly nowMs: number;
}
