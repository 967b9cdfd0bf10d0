import { ListeningClock } from "../../sessions/index.ts";
import type { Link } from "../../zab/index.ts";

/**
 * The longest time between two ping responses, in ticks, that does not count as a stall. Learners are pinged every half
 * tick, and a response may be a quarter tick late.
 */
const MAX_GAP_TICKS = 3 / 4;

export interface ReportedSessionsOptions {
  readonly tickTimeMs: number;
  /** Whether the session exists. Other sessions are forgotten. */
  exists(sessionId: bigint): boolean;
  /**
   * Extends the session so that it does not expire within `remainingMs`, which is its remaining timeout excluding
   * stalls.
   */
  keepAlive(sessionId: bigint, times: { readonly remainingMs: number; readonly timeoutMs: number }): void;
}

interface Learner {
  /** Does not advance while the learner's ping responses are overdue. */
  readonly clock: ListeningClock;
  /** The stall time by which the sessions have already been extended. */
  creditedMs: number;
  /** The sessions that the learner has reported, with their deadlines on that clock. */
  readonly sessions: Map<bigint, { readonly timeoutMs: number; readonly dueMs: number }>;
}

/**
 * Prevents the stall of a follower or observer from expiring the sessions of its clients.
 *
 * A learner reports its active sessions in each ping response. While those responses are overdue, this server cannot
 * know whether the learner's clients are active, so their timeouts are suspended. Sessions of other servers are not
 * affected. The suspension ends with the next response or when the connection closes, at the latest after `syncLimit`
 * ticks.
 *
 * A leader uses this for its learners, and a follower for the observers that it serves.
 */
export class ReportedSessions {
  readonly #options: ReportedSessionsOptions;
  readonly #learners = new Map<Link, Learner>();

  constructor(options: ReportedSessionsOptions) {
    this.#options = options;
  }

  /**
   * Records a ping response from the learner. Call this before {@link recordActiveSession} for the sessions in the
   * response.
   */
  onPingResponse(link: Link, nowMs: number): void {
    this.#learner(link, nowMs).clock.heartbeat(nowMs);
  }

  /** Records that the learner has reported this session as active. */
  recordActiveSession(link: Link, { id, timeoutMs }: { id: bigint; timeoutMs: number }, nowMs: number): void {
    const { clock, sessions } = this.#learner(link, nowMs);
    sessions.set(id, { timeoutMs, dueMs: clock.at(nowMs) + timeoutMs });
  }

  /** Calls `keepAlive` for the sessions of each learner that has stalled since the last call. */
  creditStalls(nowMs: number): void {
    for (const learner of this.#learners.values()) this.#credit(learner, nowMs);
  }

  /**
   * Forgets a learner whose connection has closed. First extends its sessions by any remaining stall time, so that its
   * clients have the rest of their timeouts to reach another server.
   */
  disconnected(link: Link, nowMs: number): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return;
    this.#learners.delete(link);
    this.#credit(learner, nowMs);
  }

  #credit(learner: Learner, nowMs: number): void {
    const { exists, keepAlive } = this.#options;
    const { clock, sessions, creditedMs } = learner;
    learner.creditedMs = clock.stalledMs(nowMs);
    const listenedMs = clock.at(nowMs);
    for (const [id, { timeoutMs, dueMs }] of sessions) {
      if (dueMs <= listenedMs || !exists(id)) sessions.delete(id);
      else if (learner.creditedMs > creditedMs) keepAlive(id, { remainingMs: dueMs - listenedMs, timeoutMs });
    }
  }

  #learner(link: Link, nowMs: number): Learner {
    let learner = this.#learners.get(link);
    if (learner === undefined) {
      const clock = new ListeningClock({ maxGapMs: this.#options.tickTimeMs * MAX_GAP_TICKS, nowMs });
      learner = { clock, creditedMs: 0, sessions: new Map() };
      this.#learners.set(link, learner);
    }
    return learner;
  }
}
