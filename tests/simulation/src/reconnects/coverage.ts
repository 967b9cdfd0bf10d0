import { ABORTED } from "@vivarium/client/internal";
import { ErrorCode } from "@vivarium/core/protocol";
import { isInterrupted, type Write } from "./calls.ts";
import type { ReconnectingClient } from "./reconnecting-client.ts";

/** How much a run or a batch of the `reconnects` workload exercised write resolution and watch replay. */
export type Coverage = {
  /** Interrupted writes whose original result or error was recovered. */
  recovered: number;
  /** Interrupted writes that were sent again, and then had a known outcome. */
  resent: number;
  /** Interrupted writes that were reported as not applied. */
  notApplied: number;
  /** Interrupted writes that failed with `mayHaveHappened`, other than by their own abort or deadline. */
  unknown: number;
  /** How often a watcher was active when its client resumed a session. */
  resumedWatches: number;
  /** The gap events that those reconnections caused. */
  gaps: number;
  events: number;
};

/**
 * The lowest acceptable shares in a batch. They are low because most runs deliberately lose history. They exist so that
 * always answering "unknown", or always reporting a gap, fails.
 */
const MIN_RESOLVED_SHARE = 0.6;
const MIN_REPLAYED_SHARE = 0.6;
/** The number of samples below which a share is not meaningful. */
const MIN_SAMPLES = 200;
const CANCELLED: readonly number[] = [ABORTED, ErrorCode.REQUESTTIMEOUT];

export function emptyCoverage(): Coverage {
  return { recovered: 0, resent: 0, notApplied: 0, unknown: 0, resumedWatches: 0, gaps: 0, events: 0 };
}

export function coverageOf(clients: readonly ReconnectingClient[]): Coverage {
  const coverage = emptyCoverage();
  for (const { calls, watches, resumedWatches } of clients) {
    for (const call of calls) {
      const category = call.kind === "write" && isInterrupted(call) ? categoryOf(call) : undefined;
      if (category !== undefined) coverage[category]++;
    }
    coverage.resumedWatches += resumedWatches;
    for (const entry of watches.flatMap(({ entries }) => entries)) {
      if (entry.type !== "gap" && entry.type !== "completed") coverage.events++;
      else if (entry.type === "gap" && entry.reason === "reconnected") coverage.gaps++;
    }
  }
  return coverage;
}

function categoryOf({ completion, transmissions }: Write): keyof Coverage | undefined {
  const outcome = completion?.outcome;
  if (outcome === undefined || ("code" in outcome && CANCELLED.includes(outcome.code))) return undefined;
  if (outcome.kind === "unknown" || outcome.kind === "notApplied") return outcome.kind;
  return transmissions.length > 1 ? "resent" : "recovered";
}

function sharesOf({ recovered, resent, notApplied, unknown, resumedWatches, gaps }: Coverage) {
  const interrupted = recovered + resent + notApplied + unknown;
  return { interrupted, resolved: 1 - unknown / interrupted, replayed: 1 - gaps / resumedWatches };
}

/** Returns what is wrong if too few writes were resolved or too few watches were replayed, and otherwise null. */
export function coverageProblem(coverage: Coverage): string | null {
  const { interrupted, resolved, replayed } = sharesOf(coverage);
  if (interrupted >= MIN_SAMPLES && resolved < MIN_RESOLVED_SHARE)
    return `${percent(resolved)} of the interrupted writes were resolved, expected ${percent(MIN_RESOLVED_SHARE)}`;
  if (coverage.resumedWatches >= MIN_SAMPLES && replayed < MIN_REPLAYED_SHARE)
    return `${percent(replayed)} of the watches were resumed without a gap, expected ${percent(MIN_REPLAYED_SHARE)}`;
  return null;
}

/** The lines for the summary of a batch. There are none if the batch ran another workload. */
export function describeCoverage(coverage: Coverage): string[] {
  const { recovered, resent, notApplied, unknown, resumedWatches, events } = coverage;
  const { interrupted, resolved, replayed } = sharesOf(coverage);
  if (interrupted === 0) return [];
  const count = (value: number): string => value.toLocaleString("en");
  const outcomes = `${count(recovered)} results recovered, ${count(resent)} resent, ${count(notApplied)} not applied`;
  return [
    `interrupted      ${count(interrupted)} writes, ${percent(resolved)} resolved: ${outcomes}, ${count(unknown)} unknown`,
    `watches          ${count(resumedWatches)} resumed, ${percent(replayed)} without a gap; ${count(events)} events`,
  ];
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)}%`;
}
