import { formatLine, type TraceLine } from "./environment/trace.ts";
import type { SeedReport } from "./run-seed.ts";

/** Kinds of trace line that are relevant to every violation. */
const ALWAYS: readonly string[] = ["seed", "fault", "phase", "server", "crash", "check"];
const LONGEST_LINE = 200;

export interface FailureReportOptions {
  /** The maximum number of trace lines. */
  limit?: number;
}

/** Formats the report for a failed seed: the violation, the relevant trace lines, and the command to replay it. */
export function failureReport(report: SeedReport, { limit = 40 }: FailureReportOptions = {}): string {
  const { violation, seed, servers, trace, stack } = report;
  if (violation === null) return "";
  const lines = trace.filter((line) => isRelevant(line, violation.about)).map((line) => truncate(formatLine(line)));
  const left = lines.length - limit;
  const shown = left > 0 ? [`… ${left} earlier lines`, ...lines.slice(left)] : lines;
  return [
    `seed ${seed}, ${servers} servers: ${violation.rule}`,
    `  ${violation.what}`,
    ...(stack === "" ? [] : [stack]),
    "",
    ...shown.map((line) => `  ${line}`),
    "",
    `replay: ${replayCommand(report)}`,
  ].join("\n");
}

export type Replay = Pick<SeedReport, "seed" | "servers" | "runSize" | "workload" | "members" | "detectors" | "fault">;

export function replayCommand({ seed, servers, runSize, workload, members, detectors, fault }: Replay): string {
  const work = workload === "calls" ? "" : ` --workload ${workload}`;
  const more = members === "mixed" ? work : `${work} --members ${members}`;
  const drawn = detectors === "none" ? "" : ` --detectors ${detectors}`;
  const only = fault === undefined ? "" : ` --fault ${fault}`;
  return `npm run sim -- --seed ${seed} --servers ${servers} --run-size ${runSize}${more}${drawn}${only} --trace`;
}

function isRelevant({ kind, who, what }: TraceLine, about: readonly string[]): boolean {
  if (ALWAYS.includes(kind) || about.includes(kind)) return true;
  return about.some((word) => who === word || what.includes(word));
}

function truncate(line: string): string {
  return line.length > LONGEST_LINE ? `${line.slice(0, LONGEST_LINE)}…` : line;
}
