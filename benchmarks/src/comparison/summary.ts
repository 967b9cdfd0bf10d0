import type { Unit } from "../../../packages/cli/dist/load-generator/index.js";
import { type Goal, goalsOf } from "./goals.ts";
import type { Results } from "./results.ts";
import { type SummaryStats, summarize } from "./spread.ts";
import type { Role } from "./target.ts";
import { STALL, TURN } from "./with-server.ts";

/** One row of a results table: a metric with its median and range, its ratio to a reference value, and its goal. */
export interface Row {
  readonly title: string;
  readonly unit: Unit;
  readonly candidate: SummaryStats;
  /**
   * The reference value with which the candidate is compared. `name` is set only if the value does not come from the
   * baseline server.
   */
  readonly peer?: { readonly name?: string; readonly spread: SummaryStats };
  /** The candidate's median divided by the reference's median, and the range of that ratio over the rounds. */
  readonly ratio?: SummaryStats;
  readonly goal?: string;
  readonly isReached?: boolean;
}

const BARE = "bare Node.js";

/**
 * Returns a metric's value in each round. That is the median of the round's measurements, or their maximum for the
 * metrics of event-loop stalls and event-loop turn times.
 */
function byRound({ measurements }: Results, role: Role, key: string): Map<number, number> {
  const rounds = new Map<number, number[]>();
  for (const one of measurements) {
    if (one.role !== role || one.key !== key) continue;
    rounds.set(one.round, [...(rounds.get(one.round) ?? []), one.value]);
  }
  const isWorst = key.startsWith(STALL) || key.startsWith(TURN);
  const one = (values: readonly number[]) => (isWorst ? Math.max(...values) : summarize(values).median);
  return new Map([...rounds].map(([round, values]) => [round, one(values)]));
}

/** Returns the ratio of the medians, with the range of the per-round ratios. */
function ratioOf(candidate: Map<number, number>, baseline: Map<number, number>, per = 1): SummaryStats {
  const median = summarize([...candidate.values()]).median / summarize([...baseline.values()]).median / per;
  const roundRatios = [...candidate].flatMap(([round, value]) => {
    const other = baseline.get(round);
    return other === undefined ? [] : [value / other / per];
  });
  const { min, max } = summarize([...roundRatios, median]);
  return { median, min, max };
}

function goalText({ atLeast, atMost, relativeTo, appliesTo }: Goal): string {
  const sign = relativeTo === "none" || appliesTo === "median" ? "" : "×";
  return atLeast === undefined ? `at most ${atMost}${sign}` : `at least ${atLeast}${sign}`;
}

const meetsGoal = ({ atLeast = Number.NEGATIVE_INFINITY, atMost = Number.POSITIVE_INFINITY }: Goal, value: number) =>
  value >= atLeast && value <= atMost;

function goalRow(results: Results, goal: Goal): Row[] {
  const { key, relativeTo } = goal;
  if (relativeTo === "none" && goal.appliesTo !== "median") return worstRow(results, goal);
  const info = results.metrics[key];
  const candidateValues = byRound(results, "candidate", key);
  if (info === undefined || candidateValues.size === 0) return [];
  const row = {
    title: info.title,
    unit: info.unit,
    candidate: summarize([...candidateValues.values()]),
    goal: goalText(goal),
  };
  if (relativeTo === "none") return [{ ...row, isReached: meetsGoal(goal, row.candidate.median) }];
  const peerValues =
    "role" in relativeTo ? byRound(results, relativeTo.role, key) : byRound(results, "candidate", relativeTo.key);
  if (peerValues.size === 0) return [];
  const ratio = ratioOf(candidateValues, peerValues, "per" in relativeTo ? relativeTo.per : 1);
  const name =
    "role" in relativeTo ? (relativeTo.role === "bare" ? BARE : undefined) : results.metrics[relativeTo.key]?.title;
  const peer = { spread: summarize([...peerValues.values()]), ...(name === undefined ? {} : { name }) };
  const checkedSpread = goal.appliesTo === "median" ? row.candidate : ratio;
  return [{ ...row, peer, ratio, isReached: meetsGoal(goal, checkedSpread.median) }];
}

/** Returns a row that checks the worst value of all metrics whose key starts with the goal's key. */
function worstRow({ metrics, measurements }: Results, goal: Goal): Row[] {
  const values = measurements.filter(({ role, key }) => role === "candidate" && key.startsWith(goal.key));
  const info = Object.entries(metrics).find(([key]) => key.startsWith(goal.key))?.[1];
  if (info === undefined || values.length === 0) return [];
  const candidate = summarize(values.map(({ value }) => value));
  const title = goal.key === STALL ? "longest event-loop stall in any run" : info.title;
  return [{ title, unit: info.unit, candidate, goal: goalText(goal), isReached: meetsGoal(goal, candidate.max) }];
}

/** Returns a row for each goal whose metric and reference value were both measured. */
export function goalRows(results: Results): Row[] {
  return goalsOf(results.scale).flatMap((goal) => goalRow(results, goal));
}

/** Returns a row for each metric without a goal, in the order of measurement. */
export function otherRows(results: Results, { except = goalsOf(results.scale).map(({ key }) => key) } = {}): Row[] {
  return Object.entries(results.metrics)
    .filter(([key]) => !except.includes(key))
    .flatMap(([key, { title, unit }]) => {
      const candidateValues = byRound(results, "candidate", key);
      if (candidateValues.size === 0) return [];
      const row = { title, unit, candidate: summarize([...candidateValues.values()]) };
      const role = byRound(results, "baseline", key).size > 0 ? "baseline" : "bare";
      const peerValues = byRound(results, role, key);
      if (peerValues.size === 0) return [row];
      const peer = { spread: summarize([...peerValues.values()]), ...(role === "bare" ? { name: BARE } : {}) };
      return [{ ...row, peer, ratio: ratioOf(candidateValues, peerValues) }];
    });
}
