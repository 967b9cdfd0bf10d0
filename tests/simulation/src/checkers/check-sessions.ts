/**
 * Session invariants: an ephemeral node lives exactly as long as its session, a session does not expire while its
 * client may still rely on it, and a lock has at most one holder.
 */
import type { LockInterval, SessionRecord } from "../workload/history.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { hex } from "./model.ts";
import { violation } from "./violation.ts";

/** The maximum difference between client and server clocks. */
const TOLERANCE_MS = 60;

export interface ExpiryCheck {
  sessionId: bigint;
  session: SessionRecord;
  committedHistory: CommittedHistory;
  /**
   * How long a partitioned follower may keep replying to a client while the leader sees no activity in its session, in
   * milliseconds.
   */
  leaderLagMs: number;
}

/** Called when a server expires a session. Checks that the expiry is not early. */
export function checkExpiry({ sessionId, session, committedHistory, leaderLagMs }: ExpiryCheck): void {
  if (!session.alive || session.closing) return;
  const remainingMs = session.remainingMs();
  if (remainingMs <= TOLERANCE_MS + leaderLagMs) return;
  const message = `0x${hex(sessionId)} expired although ${session.name} may rely on it for another ${remainingMs} ms`;
  committedHistory.report(violation("no session expires early", message, session.name, hex(sessionId)));
}

export function checkLockExclusion(intervals: readonly LockInterval[], committedHistory: CommittedHistory): void {
  const sorted = intervals.filter(({ fromMs, toMs }) => fromMs < toMs).sort((a, b) => a.fromMs - b.fromMs);
  for (const [at, { toMs, session, path }] of sorted.entries()) {
    const next = sorted[at + 1];
    if (next === undefined || next.fromMs >= toMs) continue;
    const message = `${session} holds ${path} until ${toMs}, and ${next.session} holds ${next.path} from ${next.fromMs} on`;
    committedHistory.report(violation("one holder of a lock", message, session, next.session));
  }
}

/**
 * Checks that no session or ephemeral node remains. Call it more than the longest session timeout after all clients
 * have exited.
 */
export function checkNoSessionsRemain(committedHistory: CommittedHistory): void {
  for (const session of committedHistory.model.sessions.values()) {
    const ephemerals = committedHistory.model.ephemeralsOf(session.id);
    if (session.closedAt === null) {
      const message = `session 0x${hex(session.id)} is open, though its client is gone; its ephemerals: ${ephemerals.join(" ") || "none"}`;
      committedHistory.report(violation("dead sessions expire", message, hex(session.id)));
    } else if (ephemerals.length > 0) {
      const message = `session 0x${hex(session.id)} is closed and owns ${ephemerals.join(" ")}`;
      committedHistory.report(violation("closing a session deletes its ephemerals", message, ...ephemerals));
    }
  }
}

/** Like `checkNoSessionsRemain`, for the local sessions of one server. */
export function checkNoLocalSessionsRemain(
  server: string,
  local: { readonly size: number } | null,
  committedHistory: CommittedHistory,
): void {
  if (local === null || local.size === 0) return;
  const message = `${server} keeps ${local.size} local sessions, though all clients are gone`;
  committedHistory.report(violation("dead sessions expire", message, server));
}
