/** Works out what an incident did to a client, from the events that the client has reported. */
import type { ClientLibrary } from "./target.ts";

/**
 * - `ready`: the client is connected to its member, and has its leadership.
 * - `connected`, `disconnected`, `lostSession`, `lostLeadership`: what the library tells the application.
 * - `call`, followed by `ok` or `failed`: one write, including the library's own retries.
 */
export type ClientEventType =
  "ready" | "connected" | "disconnected" | "lostSession" | "lostLeadership" | "call" | "ok" | "failed";

export interface ClientEvent {
  readonly type: ClientEventType;
  readonly atMs: number;
}

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** What a client experienced in a period. */
export interface ClientOutcome {
  readonly disconnected: boolean;
  readonly failedCall: boolean;
  readonly lostLeadership: boolean;
  readonly lostSession: boolean;
  /**
   * For a writer, the longest time from a call until the next success. For an idle client, the longest time without a
   * connection. An unfinished pause counts until the end of the period.
   */
  readonly pauseMs: number;
}

/** One client in one incident. */
export interface ClientResult extends ClientOutcome {
  readonly library: ClientLibrary;
  readonly sessionTimeoutMs: number;
  readonly isWriter: boolean;
  readonly isOnFailedMember: boolean;
  /** Whether the measurement ended before the client had recovered, so that its pause may be longer. */
  readonly unrecovered: boolean;
}

/** A shorter pause is not a sign that an incident continues. */
const NORMAL_PAUSE_MS = 1000;
/** A library can report a lost session without reporting a disconnection first. */
const DISCONNECTIONS: readonly ClientEventType[] = ["disconnected", "lostSession"];

function longestPauseMs(
  events: readonly ClientEvent[],
  { fromMs, toMs }: Period,
  { starts, end }: { starts: readonly ClientEventType[]; end: ClientEventType },
): number {
  let longestMs = 0;
  let sinceMs: number | undefined;
  for (const { type, atMs } of [...events, { type: end, atMs: toMs }]) {
    if (starts.includes(type)) sinceMs ??= Math.max(atMs, fromMs);
    if (type !== end || sinceMs === undefined) continue;
    longestMs = Math.max(longestMs, Math.min(atMs, toMs) - sinceMs);
    sinceMs = undefined;
  }
  return longestMs;
}

/** @param events All events of one client, oldest first, including those before the period. */
export function outcomeOf(events: readonly ClientEvent[], period: Period): ClientOutcome {
  const during = events.filter(({ atMs }) => atMs >= period.fromMs && atMs <= period.toMs);
  const has = (...types: readonly ClientEventType[]) => during.some(({ type }) => types.includes(type));
  const isWriter = events.some(({ type }) => type === "call");
  return {
    disconnected: has(...DISCONNECTIONS),
    failedCall: has("failed"),
    lostLeadership: has("lostLeadership"),
    lostSession: has("lostSession"),
    pauseMs: isWriter
      ? longestPauseMs(events, period, { starts: ["call"], end: "ok" })
      : longestPauseMs(events, period, { starts: DISCONNECTIONS, end: "connected" }),
  };
}

/** Whether the client worked normally throughout the period, which must be longer than a second. */
export function isUndisturbed(events: readonly ClientEvent[], period: Period): boolean {
  const { disconnected, failedCall, lostLeadership, pauseMs } = outcomeOf(events, period);
  return !disconnected && !failedCall && !lostLeadership && pauseMs < NORMAL_PAUSE_MS;
}
