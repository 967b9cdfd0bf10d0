import type { Unit } from "../../../packages/cli/src/load-generator/index.ts";
import type { Results } from "./results.ts";
import { type SummaryStats, summarize } from "./spread.ts";
import type { Role } from "./target.ts";
import { STALL, TURN } from "./with-server.ts";

/** One row of a results table: a metric with its median and range, and its ratio to a reference value. */
export interface Row {
  readonly key: string;
  readonly title: string;
  readonly unit: Unit;
  readonly candidate: SummaryStats;
  /**
   * The reference value with which the candidate is compared. `name` is set only if the value does not come from the
   * baseline server.
   */
  readonly peer?: { readonly role?: Role; readonly name?: string; readonly spread: SummaryStats };
  /** The candidate's median divided by the reference's median, and the range of that ratio over the rounds. */
  readonly ratio?: SummaryStats;
}

/**
 * Returns a metric's value in each round. That is the median of the round's measurements, or their maximum for the
 * metrics of event-loop stalls and event-loop turn times.
 */
export function byRound({ measurements }: Results, role: Role, key: string): Map<number, number> {
  const matching = measurements.filter((one) => one.role === role && one.key === key);
  const rounds = Map.groupBy(matching, ({ round }) => round);
  const isWorst = key.startsWith(STALL) || key.startsWith(TURN);
  const one = (values: readonly number[]) => (isWorst ? Math.max(...values) : summarize(values).median);
  return new Map([...rounds].map(([round, group]) => [round, one(group.map(({ value }) => value))]));
}

/** Returns the ratio of the medians, with the range of the per-round ratios. */
function ratioOf(candidate: Map<number, number>, baseline: Map<number, number>): SummaryStats {
  const median = summarize([...candidate.values()]).median / summarize([...baseline.values()]).median;
  const roundRatios = [...candidate].flatMap(([round, value]) => {
    const other = baseline.get(round);
    return other === undefined ? [] : [value / other];
  });
  const { min, max } = summarize([...roundRatios, median]);
  return { median, min, max };
}

/** Returns the row of a metric without a reference value, or undefined if the candidate has no such metric. */
export function plainRow(results: Results, key: string): Row | undefined {
  const info = results.metrics[key];
  const values = [...byRound(results, "candidate", key).values()];
  if (info === undefined || values.length === 0) return undefined;
  return { key, title: info.title, unit: info.unit, candidate: summarize(values) };
}

/** Returns the row that compares a metric with a peer's, or undefined unless both were measured. */
export function comparedRow(results: Results, key: string, role: Role): Row | undefined {
  const row = plainRow(results, key);
  const peerValues = byRound(results, role, key);
  if (row === undefined || peerValues.size === 0) return undefined;
  const name = role === "baseline" ? {} : { name: results.names[role] ?? role };
  const peer = { role, ...name, spread: summarize([...peerValues.values()]) };
  return { ...row, peer, ratio: ratioOf(byRound(results, "candidate", key), peerValues) };
}

/**
 * Returns all rows, in the order of measurement. A metric has a row for each other target that measured it, or a single
 * row if only the candidate did.
 */
export function allRows(results: Results): Row[] {
  const peerRoles = (Object.keys(results.names) as Role[]).filter((role) => role !== "candidate");
  return Object.keys(results.metrics).flatMap((key) => {
    const compared = peerRoles.flatMap((role) => comparedRow(results, key, role) ?? []);
    return compared.length > 0 ? compared : (plainRow(results, key) ?? []);
  });
}
