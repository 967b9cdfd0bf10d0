/** Which voter leads at the start of each operation: the pod with the highest or the lowest ordinal. */
export type LeaderChoice = "highest" | "lowest";

const PAUSE_LIMIT_MS = 2000;

/** One operation that ran under the writers and passed the safety checks. */
export interface Measurement {
  readonly operation: string;
  readonly leader: LeaderChoice;
  readonly isPlanned: boolean;
  readonly acknowledged: number;
  /** The longest time in which no session of the client Service received an acknowledgement. */
  readonly pauseMs: number;
  /** The longest time in which one such session received none. */
  readonly clientPauseMs: number;
}

export interface ScenarioResult {
  readonly name: string;
  readonly measurements: Measurement[];
  /** What else the scenario verified, as sentences. */
  readonly findings: string[];
  readonly problems: string[];
}

export const seconds = (ms: number) => `${(ms / 1000).toFixed(2)} s`;

/** Checks the limit on the write pause, which applies to planned operations. */
export function checkPause({ operation, isPlanned, pauseMs }: Measurement): string[] {
  if (!isPlanned || pauseMs <= PAUSE_LIMIT_MS) return [];
  return [`${operation}: writes paused for ${seconds(pauseMs)}, and the limit is ${seconds(PAUSE_LIMIT_MS)}`];
}

/** Formats the results as Markdown. */
export function formatResults(results: readonly ScenarioResult[]): string {
  const measurements = results.flatMap((result) => result.measurements);
  const rows = [...new Set(measurements.map(({ operation }) => operation))].map((operation) => {
    const runs = measurements.filter((run) => run.operation === operation);
    const pauses = (["highest", "lowest"] as const).map((leader) => {
      const run = runs.find((it) => it.leader === leader);
      return run === undefined ? "not run" : `${seconds(run.pauseMs)} (${seconds(run.clientPauseMs)})`;
    });
    const writes = runs.reduce((sum, run) => sum + run.acknowledged, 0).toLocaleString("en-US");
    return `| ${[operation, runs[0]?.isPlanned ? "yes" : "no", writes, ...pauses].join(" | ")} |`;
  });
  const header = [
    "| Operation | Planned | Acknowledged writes, none lost | Pause, highest pod leads (worst client) | Pause, lowest pod leads (worst client) |",
    "| --- | --- | --: | --: | --: |",
  ];
  return [
    ...(rows.length > 0 ? [...header, ...rows, ""] : []),
    ...new Set(results.flatMap(({ findings }) => findings.map((finding) => `- ${finding}`))),
    ...results.flatMap(({ name, problems }) => problems.map((it) => `- **FAILED** ${name}: ${it.split("\n")[0]}`)),
  ].join("\n");
}
