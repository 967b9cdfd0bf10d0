/** Summarizes the clients' outcomes as metrics, and formats those metrics as the incident table. */
import { type BenchmarkResult, milliseconds } from "../../../packages/cli/src/load-generator/index.ts";
import type { ClientResult } from "./client-outcome.ts";
import type { Results } from "./results.ts";
import { type SummaryStats, summarize } from "./spread.ts";
import { byRound } from "./summary.ts";
import { markdownTable } from "./table.ts";
import type { Role } from "./target.ts";

/** An incident's suite. Its name is the prefix of its metrics. */
export interface IncidentInfo {
  readonly name: string;
  readonly about: string;
}

const GROUPS = [
  { key: "idle", title: "idle clients of healthy members", head: "Healthy members: idle" },
  { key: "writing", title: "writers of healthy members", head: "Healthy members: writing" },
  { key: "failed", title: "clients of the failed member", head: "Failed member" },
] as const;
/** The counts in a cell of the table, in their order. */
const COUNTS = {
  disconnected: "disconnected",
  failedCall: "with a failed call",
  lostLeadership: "that lost a leadership",
  lostSession: "that lost a session",
} as const;

function groupOf({ isOnFailedMember, isWriter }: ClientResult): (typeof GROUPS)[number]["key"] {
  if (isOnFailedMember) return "failed";
  return isWriter ? "writing" : "idle";
}

/** Returns the counts and pauses of each group that has clients. In a group with writers, only their pauses count. */
export function incidentMetrics({ name, about }: IncidentInfo, clients: readonly ClientResult[]): BenchmarkResult[] {
  return GROUPS.flatMap((group) => {
    const members = clients.filter((client) => groupOf(client) === group.key);
    if (members.length === 0) return [];
    const [key, title] = [`${name}.${group.key}`, `${about}: ${group.title}`];
    const counts = Object.entries({ ...COUNTS, unrecovered: "that had not recovered" }).map(([count, text]) => {
      const value = members.filter((client) => client[count as keyof ClientResult]).length;
      return { key: `${key}.${count}`, title: `${title} ${text}`, unit: "×", better: "less", value } as const;
    });
    const writers = members.filter(({ isWriter }) => isWriter);
    const { median, max } = summarize((writers.length > 0 ? writers : members).map(({ pauseMs }) => pauseMs));
    return [
      ...counts,
      milliseconds(`${key}.median`, `${title}, median pause`, median),
      milliseconds(`${key}.longest`, `${title}, longest pause`, max),
    ];
  });
}

const seconds = (ms: number): string => (ms / 1000).toFixed(ms < 995 ? 2 : 1);

/** Returns the cell of a group's counts, and the cell of its pauses. Each value is the median of the rounds. */
function groupCells(results: Results, role: Role, key: string): [counts: string, pauses: string] {
  if (byRound(results, role, `${key}.median`).size === 0) return ["", ""];
  const statsOf = (metric: string): SummaryStats => summarize([...byRound(results, role, `${key}.${metric}`).values()]);
  const counts = Object.keys(COUNTS).map((count) => Math.ceil(statsOf(count).median));
  const [medianMs, longestMs] = [statsOf("median").median, statsOf("longest").median];
  const pauses = `${seconds(medianMs)} / ${seconds(longestMs)}`;
  const countsCell = counts.some((count) => count > 0) ? counts.join(" / ") : "none";
  if (statsOf("unrecovered").max > 0) return [countsCell, `${pauses}, **not all recovered**`];
  return [countsCell, longestMs === 0 ? "0" : pauses];
}

/** Formats one row for each incident and server that the run has measured. Returns "" if there is none. */
export function incidentTable(results: Results, incidents: readonly IncidentInfo[]): string {
  const body = incidents.flatMap(({ name, about }) =>
    (["candidate", "baseline"] as const)
      .flatMap((role) => {
        const cells = GROUPS.flatMap(({ key }) => groupCells(results, role, `${name}.${key}`));
        return cells.some((cell) => cell !== "") ? [[results.names[role] ?? role, ...cells]] : [];
      })
      .map((cells, index) => [index === 0 ? about.charAt(0).toUpperCase() + about.slice(1) : "", ...cells]),
  );
  if (body.length === 0) return "";
  const legend = `Clients ${Object.values(COUNTS).join(" / ")}, and their median / longest pause in seconds:`;
  return `${legend}\n\n${markdownTable(["Incident", "Server", ...GROUPS.flatMap(({ head }) => [head, "Pause"])], body)}`;
}
