import { Capability } from "@vivarium/core/protocol";
import type { ConnectedLearners, Link } from "../../zab/index.ts";
import type { LeaseTiming } from "../lease/lease-timing.ts";
import { PingClock, type ReportClock, ResponseClock } from "./report-clocks.ts";

/** The largest timeout that a ping response can carry. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

export interface ReportedSessionsOptions {
  readonly tickTimeMs: number;
  /** Null if this server grants no leases. */
  readonly leaseTiming: LeaseTiming | null;
  readonly learners: ConnectedLearners;
  /**
   * Whether the session exists, or may be about to. Other sessions are forgotten.
   * @param ageMs the time since its last report
   */
  exists(sessionId: bigint, ageMs: number): boolean;
  /**
   * Extends the session so that it does not expire within `remainingMs`, which is its remaining timeout excluding
   * stalls.
   */
  keepAlive(sessionId: bigint, times: { readonly remainingMs: number; readonly timeoutMs: number }): void;
}

interface Learner {
  readonly clock: ReportClock;
  /** The sessions that the learner has reported, with their deadlines on that clock. */
  readonly sessions: Map<bigint, { readonly timeoutMs: number; readonly dueMs: number; readonly reportedMs: number }>;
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
    this.#learner(link, nowMs).clock.onPingResponse(nowMs, this.#options.learners.answeredPingMs(link));
  }

  /** Records that the learner has reported this session as active. */
  recordActiveSession(link: Link, { id, timeoutMs }: { id: bigint; timeoutMs: number }, nowMs: number): void {
    const { clock, sessions } = this.#learner(link, nowMs);
    const remainingMs = timeoutMs + clock.marginMs;
    sessions.set(id, { timeoutMs, dueMs: clock.reportedAt(nowMs) + remainingMs, reportedMs: nowMs });
    if (clock.marginMs > 0) this.#options.keepAlive(id, { remainingMs, timeoutMs });
  }

  /** Calls `keepAlive` for the sessions of each learner that has stalled since the last call. */
  creditStalls(nowMs: number): void {
    for (const learner of this.#learners.values()) this.#credit(learner, nowMs);
  }

  /**
   * Forgets a learner whose connection has closed. First extends its sessions by any remaining stall time, so that its
   * clients have the rest of their timeouts to reach another server. A learner with a lease may respond to them until that
   * ends, so they get a full timeout from then.
   */
  disconnected(link: Link, nowMs: number): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return;
    this.#learners.delete(link);
    this.#credit(learner, nowMs);
    const { leaseMs } = learner.clock;
    if (leaseMs === null) return;
    for (const [id, { timeoutMs }] of learner.sessions) {
      const remainingMs = Math.min(Math.ceil(leaseMs + timeoutMs), MAX_TIMEOUT_MS);
      this.#options.keepAlive(id, { remainingMs, timeoutMs: remainingMs });
    }
  }

  #credit({ clock, sessions }: Learner, nowMs: number): void {
    const { exists, keepAlive } = this.#options;
    const hasStalled = clock.takeStall(nowMs);
    const completeMs = clock.completeUntil(nowMs);
    for (const [id, { timeoutMs, dueMs, reportedMs }] of sessions) {
      if (dueMs <= completeMs || !exists(id, nowMs - reportedMs)) sessions.delete(id);
      else if (hasStalled) keepAlive(id, { remainingMs: dueMs - completeMs, timeoutMs });
    }
  }

  #learner(link: Link, nowMs: number): Learner {
    let learner = this.#learners.get(link);
    if (learner === undefined) {
      const { tickTimeMs, leaseTiming, learners } = this.#options;
      const hasLease = leaseTiming !== null && learners.activeWith(Capability.leases).includes(link);
      const clock = hasLease ? new PingClock(leaseTiming, nowMs) : new ResponseClock(tickTimeMs, nowMs);
      learner = { clock, sessions: new Map() };
      this.#learners.set(link, learner);
    }
    return learner;
  }
}
