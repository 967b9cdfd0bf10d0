import type { NotKeptReason, ServerStats } from "@vivarium/server/internal/metrics";

/** How many client connections were kept through a leader change, how many requests they replayed, and why the others were closed. */
export type HoldCounts = Partial<Record<"kept" | "replayed" | NotKeptReason, number>>;

/** The lowest acceptable share of kept connections in a batch. It exists so that closing every connection fails. */
const MIN_KEPT_SHARE = 0.02;
/** The number of connections below which the share is not meaningful. */
const MIN_SAMPLES = 1000;

/** Adds up the statistics of all processes that these servers have run. */
export function holdCountsOf(servers: readonly { readonly allStats: ReadonlySet<ServerStats> }[]): HoldCounts {
  const counts: HoldCounts = {};
  for (const stats of servers.flatMap(({ allStats }) => [...allStats])) {
    const kept = [["kept", stats.connectionsKept] as const, ["replayed", stats.requestsReplayed] as const];
    for (const [outcome, count] of [...kept, ...stats.connectionsNotKept])
      counts[outcome] = (counts[outcome] ?? 0) + count;
  }
  return counts;
}

function totalOf({ replayed, ...connections }: HoldCounts): number {
  return Object.values(connections).reduce((sum, count) => sum + count, 0);
}

/** Returns what is wrong if too few connections were kept or none replayed a request, and otherwise null. */
export function holdProblem(counts: HoldCounts): string | null {
  const { kept = 0, replayed = 0 } = counts;
  const total = totalOf(counts);
  if (kept >= MIN_SAMPLES && replayed === 0) return `${kept} connections were kept, but no request was replayed`;
  if (total < MIN_SAMPLES || kept >= MIN_KEPT_SHARE * total) return null;
  return `${kept} of ${total} connections were kept through a leader change, expected ${100 * MIN_KEPT_SHARE}%`;
}

/** The line for the summary of a batch. There is none if no term has ended with a client connected. */
export function describeHolds(counts: HoldCounts): string[] {
  if (totalOf(counts) === 0) return [];
  const { kept = 0, replayed = 0, ...closed } = counts;
  const reasons = Object.entries(closed)
    .sort(([, a], [, b]) => b - a)
    .map(([reason, count]) => `${count.toLocaleString("en")} ${reason}`);
  const continued = `${kept.toLocaleString("en")} connections kept, ${replayed.toLocaleString("en")} requests replayed`;
  return [`leader changes   ${continued}; closed: ${reasons.join(", ") || "none"}`];
}
