/** Checks that end a term early: a successor that does not take over, a futile wait, and a disk that is too far behind. */

import type { Clock, Timer } from "@vivarium/core/runtime";
import type { TermWatch } from "../../zab/index.ts";
import type { Term, TermOptions } from "./term.ts";

/**
 * Falls back to an election if a term whose leader was appointed by its predecessor has no epoch after about one tick.
 *
 * The successor was alive when it acknowledged the reconfiguration, but may have stopped since. Its followers would
 * wait syncLimit for it, and a successor that resumes late would wait as long for followers that have left. Falling
 * back too early costs little: a successor that is only slow responds to the election as LEADING.
 */
export function watchAppointedLeader(
  term: Term,
  { clock, config, endTerm }: { clock: Clock } & Pick<TermOptions, "config" | "endTerm">,
): void {
  const { tickTimeMs, observerReconnectDelayMs } = config;
  const reconnectMs = term.name === "observer" ? observerReconnectDelayMs : 0;
  // A successor waits two ticks, because the previous leader may take one tick to step down, and the successor may need
  // that server for a quorum.
  const limitMs = term.name === "leader" ? 2 * tickTimeMs : tickTimeMs + reconnectMs;
  const check = (): void => {
    if (term.epoch !== 0) return;
    const reason = `server ${term.leaderId} did not take over as leader within ${limitMs} ms`;
    // This does nothing if the term has already ended.
    endTerm({ reason, reload: false });
  };
  // Deferred, so that packets that arrived while this server was busy are read first.
  clock.setTimer(limitMs, () => clock.defer(check), { background: true });
}

/** Runs a {@link TermWatch} until the returned timer is cancelled. */
export function watchTerm(
  term: Term,
  { watch, clock, poll }: { watch: TermWatch; clock: Clock; poll(serverId: number): void },
): Pick<Timer, "cancel"> {
  const schedule = (): Timer => clock.setTimer(watch.intervalMs, check, { background: true });
  const check = (): void => {
    timer = schedule();
    const verdict = watch.check(term.wait);
    if ("reason" in verdict) term.abandon(verdict.reason);
    else for (const serverId of verdict.poll) poll(serverId);
  };
  let timer = schedule();
  return { cancel: () => timer.cancel() };
}

/**
 * Ends the term if too many entries wait for the disk. A quorum can commit without a member whose disk is slow or
 * hangs, even if it is the leader, so that member's unflushed entries would eventually fill its memory. The next term
 * begins once the log is flushed.
 */
export function leaveIfDiskIsBehind(term: Pick<TermOptions, "memberLog" | "config" | "endTerm">): void {
  const { memberLog, config, endTerm } = term;
  if (memberLog.unflushedBytes <= config.maxUnflushedBytes) return;
  endTerm({ reason: "this server's disk is behind by more than maxUnflushedBytes", reload: false, hasTimedOut: true });
}
