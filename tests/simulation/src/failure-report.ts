import { formatLine, type TraceLine } from "./environment/trace.ts";
import type { SeedReport } from "./seed-report.ts";

/** Kinds of trace line that are relevant to every violation. */
const ALWAYS_RELEVANT_KINDS: readonly string[] = ["seed", "fault", "phase", "server", "crash", "check"];
const LONGEST_LINE = 200;

export interface FailureReportOptions {
  /** The maximum number of trace lines. */
  limit?: number;
}

/** Formats the report for a failed seed: the violation, the relevant trace lines, and the command to replay it. */
export function failureReport(report: SeedReport, { limit = 40 }: FailureReportOptions = {}): string {
  const { violation, seed, servers, trace, stack } = report;
  if (violation === null) return "";
  const lines = trace.filter((line) => isRelevant(line, violation.subjects)).map((line) => truncate(formatLine(line)));
  const omittedCount = lines.length - limit;
  const shown = omittedCount > 0 ? [`… ${omittedCount} earlier lines`, ...lines.slice(omittedCount)] : lines;
  return [
    `seed ${seed}, ${servers} servers: ${violation.rule}`,
    `  ${violation.description}`,
    ...(stack === "" ? [] : [stack]),
    "",
    ...shown.map((line) => `  ${line}`),
    "",
    `replay: ${replayCommand(report)}`,
  ].join("\n");
}

export type Replay = Pick<
  SeedReport,
  "seed" | "servers" | "runSize" | "workload" | "members" | "detectors" | "network" | "fault"
>;

export function replayCommand({
  seed,
  servers,
  runSize,
  workload,
  members,
  detectors,
  network,
  fault,
}: Replay): string {
  const workloadFlag = workload === "calls" ? "" : ` --workload ${workload}`;
  const workloadAndMemberFlags = members === "mixed" ? workloadFlag : `${workloadFlag} --members ${members}`;
  const detectorsFlag = detectors === "none" ? "" : ` --detectors ${detectors}`;
  const networkFlag = network === undefined ? "" : ` --network ${network}`;
  const faultFlag = fault === undefined ? "" : ` --fault ${fault}`;
  return `npm run sim -- --seed ${seed} --servers ${servers} --run-size ${runSize}${workloadAndMemberFlags}${detectorsFlag}${networkFlag}${faultFlag} --trace`;
}

function isRelevant({ kind, source, message }: TraceLine, about: readonly string[]): boolean {
  if (ALWAYS_RELEVANT_KINDS.includes(kind) || about.includes(kind)) return true;
  return about.some((subject) => source === subject || message.includes(subject));
}

function truncate(line: string): string {
  return line.length > LONGEST_LINE ? `${line.slice(0, LONGEST_LINE)}…` : line;
}
