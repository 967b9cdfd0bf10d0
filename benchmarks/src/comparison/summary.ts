/** Summarizes measurements as table rows with medians, ranges, ratios and goals. */
import type { Unit } from "../../../packages/cli/dist/load-generator/index.js";
import type { Role } from "./contender.ts";
import { type Goal, goalsOf } from "./goals.ts";
import type { Results } from "./results.ts";
import { type Spread, spread } from "./spread.ts";
import { STALL, TURN } from "./with-server.ts";

export interface Row {
  readonly title: string;
  readonly unit: Unit;
  readonly ours: Spread;
  /** The reference value. It has a name only if that differs from the column heading. */
  readonly peer?: { readonly name?: string; readonly spread: Spread };
  /** The ratio of the medians (candidate ÷ peer), and its range over the rounds. */
  readonly ratio?: Spread;
  readonly goal?: string;
  readonly isReached?: boolean;
}

const BARE = "bare Node.js";

/** Returns a metric's value in each round: the median, or the maximum for event-loop stalls and turns. */
function byTurn({ measurements }: Results, role: Role, key: string): Map<number, number> {
  const turns = new Map<number, number[]>();
  for (const one of measurements) {
    if (one.role !== role || one.key !== key) continue;
    turns.set(one.turn, [...(turns.get(one.turn) ?? []), one.value]);
  }
  const isWorst = key.startsWith(STALL) || key.startsWith(TURN);
  const one = (values: readonly number[]) => (isWorst ? Math.max(...values) : spread(values).median);
  return new Map([...turns].map(([turn, values]) => [turn, one(values)]));
}

/** Returns the ratio of the medians, with the range of the per-round ratios. */
function ratioOf(ours: Map<number, number>, theirs: Map<number, number>, per = 1): Spread {
  const median = spread([...ours.values()]).median / spread([...theirs.values()]).median / per;
  const single = [...ours].flatMap(([turn, value]) => {
    const other = theirs.get(turn);
    return other === undefined ? [] : [value / other / per];
  });
  const { least, most } = spread([...single, median]);
  return { median, least, most };
}

function goalText({ atLeast, atMost, over, judges }: Goal): string {
  const sign = over === "nothing" || judges === "median" ? "" : "×";
  return atLeast === undefined ? `at most ${atMost}${sign}` : `at least ${atLeast}${sign}`;
}

const reaches = ({ atLeast = Number.NEGATIVE_INFINITY, atMost = Number.POSITIVE_INFINITY }: Goal, value: number) =>
  value >= atLeast && value <= atMost;

function goalRow(results: Results, goal: Goal): Row[] {
  const { key, over } = goal;
  if (over === "nothing" && goal.judges !== "median") return worstRow(results, goal);
  const info = results.figures[key];
  const our = byTurn(results, "ours", key);
  if (info === undefined || our.size === 0) return [];
  const row = { title: info.title, unit: info.unit, ours: spread([...our.values()]), goal: goalText(goal) };
  if (over === "nothing") return [{ ...row, isReached: reaches(goal, row.ours.median) }];
  const their = "role" in over ? byTurn(results, over.role, key) : byTurn(results, "ours", over.key);
  if (their.size === 0) return [];
  const ratio = ratioOf(our, their, "per" in over ? over.per : 1);
  const name = "role" in over ? (over.role === "bare" ? BARE : undefined) : results.figures[over.key]?.title;
  const peer = { spread: spread([...their.values()]), ...(name === undefined ? {} : { name }) };
  const judged = goal.judges === "median" ? row.ours : ratio;
  return [{ ...row, peer, ratio, isReached: reaches(goal, judged.median) }];
}

/** Returns a row that checks the worst value of all metrics whose key starts with the goal's key. */
function worstRow({ figures, measurements }: Results, goal: Goal): Row[] {
  const values = measurements.filter(({ role, key }) => role === "ours" && key.startsWith(goal.key));
  const info = Object.entries(figures).find(([key]) => key.startsWith(goal.key))?.[1];
  if (info === undefined || values.length === 0) return [];
  const ours = spread(values.map(({ value }) => value));
  const title = goal.key === STALL ? "longest event-loop stall in any run" : info.title;
  return [{ title, unit: info.unit, ours, goal: goalText(goal), isReached: reaches(goal, ours.most) }];
}

/** Returns a row for each goal for which both sides were measured. */
export function goalRows(results: Results): Row[] {
  return goalsOf(results.scale).flatMap((goal) => goalRow(results, goal));
}

/** Returns a row for each metric without a goal, in the order of measurement. */
export function otherRows(results: Results, { except = goalsOf(results.scale).map(({ key }) => key) } = {}): Row[] {
  return Object.entries(results.figures)
    .filter(([key]) => !except.includes(key))
    .flatMap(([key, { title, unit }]) => {
      const our = byTurn(results, "ours", key);
      if (our.size === 0) return [];
      const row = { title, unit, ours: spread([...our.values()]) };
      const role = byTurn(results, "theirs", key).size > 0 ? "theirs" : "bare";
      const their = byTurn(results, role, key);
      if (their.size === 0) return [row];
      const peer = { spread: spread([...their.values()]), ...(role === "bare" ? { name: BARE } : {}) };
      return [{ ...row, peer, ratio: ratioOf(our, their) }];
    });
}
