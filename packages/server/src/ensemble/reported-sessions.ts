/** Session timeouts of the clients of other servers, which this server hears of only through their reports. */
import { ListeningClock } from "../service/index.ts";
import type { Link } from "../zab/index.ts";

/** Learners are pinged every half tick. A reply may be late by a quarter tick before the delay counts as a stall. */
const MAX_GAP_TICKS = 3 / 4;

export interface ReportedSessionsOptions {
  readonly tickTimeMs: number;
  /** Whether the session still exists. Sessions that have ended are forgotten. */
  exists(sessionId: bigint): boolean;
  /** The session must not expire within `remainingMs`: that much of its timeout is left if stalls are not counted. */
  keepAlive(sessionId: bigint, times: { readonly remainingMs: number; readonly timeoutMs: number }): void;
}

interface Learner {
  readonly listening: ListeningClock;
  /** The sessions that it has reported, with their deadlines in its listening time. */
  readonly sessions: Map<bigint, { readonly timeoutMs: number; readonly dueMs: number }>;
  /** The part of its stalls that has been credited to those sessions. */
  creditedMs: number;
}

/**
 * Keeps the stall of a follower or an observer from counting against the sessions of its clients.
 *
 * A learner reports the sessions that were active in its reply to each ping. While those replies are overdue, the
 * silence of its clients proves nothing, so their timeouts are suspended. Sessions of other servers are not affected.
 * The suspension ends with the next reply or with the connection, which is closed after `syncLimit` ticks of silence.
 *
 * A leader uses this for its learners, and a follower for the observers that it serves.
 */
export class ReportedSessions {
  readonly #options: ReportedSessionsOptions;
  readonly #learners = new Map<Link, Learner>();

  constructor(options: ReportedSessionsOptions) {
    this.#options = options;
  }

  /** The learner has replied to a ping. Call this before {@link active} for the sessions in the reply. */
  replied(link: Link, nowMs: number): void {
    this.#learner(link, nowMs).listening.heartbeat(nowMs);
  }

  /** The learner has heard from the client of this session. */
  active(link: Link, { id, timeoutMs }: { id: bigint; timeoutMs: number }, nowMs: number): void {
    const { listening, sessions } = this.#learner(link, nowMs);
    sessions.set(id, { timeoutMs, dueMs: listening.at(nowMs) + timeoutMs });
  }

  /** Calls `keepAlive` for the sessions of each learner that has stalled since the last call. */
  creditStalls(nowMs: number): void {
    for (const learner of this.#learners.values()) this.#credit(learner, nowMs);
  }

  /** The learner's clients get the rest of their timeouts to reach another server. */
  disconnected(link: Link, nowMs: number): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return;
    this.#learners.delete(link);
    this.#credit(learner, nowMs);
  }

  #credit(learner: Learner, nowMs: number): void {
    const { exists, keepAlive } = this.#options;
    const stalledMs = learner.listening.stalledMs(nowMs);
    const hasStalled = stalledMs > learner.creditedMs;
    learner.creditedMs = stalledMs;
    const listenedMs = learner.listening.at(nowMs);
    for (const [id, { timeoutMs, dueMs }] of learner.sessions) {
      if (dueMs <= listenedMs || !exists(id)) learner.sessions.delete(id);
      else if (hasStalled) keepAlive(id, { remainingMs: dueMs - listenedMs, timeoutMs });
    }
  }

  #learner(link: Link, nowMs: number): Learner {
    let learner = this.#learners.get(link);
    if (learner === undefined) {
      const listening = new ListeningClock({ maxGapMs: this.#options.tickTimeMs * MAX_GAP_TICKS, nowMs });
      learner = { listening, sessions: new Map(), creditedMs: 0 };
      this.#learners.set(link, learner);
    }
    return learner;
  }
}
