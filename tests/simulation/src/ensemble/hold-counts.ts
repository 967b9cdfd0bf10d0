import type { NotKeptReason, ServerStats } from "@vivarium/server/internal/metrics";

/** How many client connections were kept through a leader change, and why the others were closed. */
export type HoldCounts = Partial<Record<"kept" | NotKeptReason, number>>;

/** The lowest acceptable share of kept connections in a batch. It exists so that closing every connection fails. */
const MIN_KEPT_SHARE = 0.02;
/** The number of connections below which the share is not meaningful. */
const MIN_SAMPLES = 1000;

/** Adds up the statistics of all processes that these servers have run. */
export function holdCountsOf(servers: readonly { readonly allStats: ReadonlySet<ServerStats> }[]): HoldCounts {
  const counts: HoldCounts = {};
  for (const { connectionsKept, connectionsNotKept } of servers.flatMap(({ allStats }) => [...allStats])) {
    for (const [outcome, count] of [["kept", connectionsKept] as const, ...connectionsNotKept])
      counts[outcome] = (counts[outcome] ?? 0) + count;
  }
  return counts;
}

function totalOf(counts: HoldCounts): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}

/** Returns what is wrong if too few connections were kept, and otherwise null. */
export function holdProblem(counts: HoldCounts): string | null {
  const { kept = 0 } = counts;
  const total = totalOf(counts);
  if (total < MIN_SAMPLES || kept >= MIN_KEPT_SHARE * total) return null;
  return `${kept} of ${total} connections were kept through a leader change, expected ${100 * MIN_KEPT_SHARE}%`;
}

/** The line for the summary of a batch. There is none if no term has ended with a client connected. */
export function describeHolds(counts: HoldCounts): string[] {
  if (totalOf(counts) === 0) return [];
  const { kept = 0, ...closed } = counts;
  const reasons = Object.entries(closed)
    .sort(([, a], [, b]) => b - a)
    .map(([reason, count]) => `${count.toLocaleString("en")} ${reason}`);
  return [`leader changes   ${kept.toLocaleString("en")} connections kept; closed: ${reasons.join(", ") || "none"}`];
}
