/**
 * Decides what happens to each request that was in flight when a connection was lost, once the server has reported the
 * outcomes of the writes. See docs/internals/write-resolution.md.
 */
import type { Stat, WriteOutcome, Zxid } from "@vivarium/core/protocol";

/** A request that was in flight. */
export interface Interrupted {
  readonly xid: number;
  readonly writes: boolean;
  /** Whether the call has already failed, for example because it was aborted or timed out. */
  readonly settled: boolean;
  /** Whether it is a recipe's write that the recipe repeats by itself. No later call can rely on its position. */
  readonly isSentOnce: boolean;
  /** Why a write must not be sent again, if there is a reason in the write itself. */
  readonly obstacle: string | undefined;
}

export type Action =
  /** The write was logged. */
  | { readonly type: "settle"; readonly outcome: WriteOutcome }
  /** The write was not logged, and fails. */
  | { readonly type: "fail"; readonly reason: string }
  /** The write was not logged, and is sent again. */
  | { readonly type: "resend" }
  /** The read is sent again. `nextWriteZxid` is that of the first later write that was logged, if there is one. */
  | { readonly type: "reread"; readonly nextWriteZxid: Zxid | undefined };

/** Returns one action for each request, or undefined if the outcomes do not match the requests. */
export function planResolution(
  requests: readonly Interrupted[],
  outcomes: readonly WriteOutcome[],
): Action[] | undefined {
  const actions: Action[] = [];
  let matched = 0;
  // Once a write has failed, a resend of a later one could apply without the write that it depends on.
  let hasWriteFailed = false;
  for (const request of requests) {
    const nextOutcome = outcomes[matched];
    if (!request.writes) {
      actions.push({ type: "reread", nextWriteZxid: nextOutcome?.zxid });
      continue;
    }
    if (request.settled) hasWriteFailed = true;
    if (nextOutcome?.xid === request.xid) {
      actions.push({ type: "settle", outcome: nextOutcome });
      matched++;
      continue;
    }
    if (request.isSentOnce) {
      actions.push({ type: "fail", reason: "its recipe decides whether to repeat it" });
      continue;
    }
    let reason = request.obstacle;
    if (hasWriteFailed) reason = "an earlier write failed, timed out or was aborted";
    if (nextOutcome !== undefined) reason = "a later write has been applied";
    if (reason !== undefined) hasWriteFailed = true;
    actions.push(reason === undefined ? { type: "resend" } : { type: "fail", reason });
  }
  return matched === outcomes.length ? actions : undefined;
}

/**
 * Whether a node has not changed at or after `zxid`, so that reading it now gives the same result as reading it just
 * before that transaction. A Stat has no zxid for changes of the ACL, so the ACL must never have changed.
 */
export function isUnchangedSince(stat: Stat, zxid: Zxid): boolean {
  return stat.mzxid < zxid && stat.pzxid < zxid && stat.aversion === 0;
}
