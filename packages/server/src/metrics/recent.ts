/**
 * Quantiles of what was measured lately: dashboards want to see how it is, not how it was on the average since the start.
 * Whoever reads regularly leaves marks, and what came before the oldest one that counts is taken away.
 */
import type { Distribution } from "./summary.ts";
import { quantileOf } from "./summary.ts";

const WINDOW_MS = 600_000;
const MARK_INTERVAL_MS = 60_000;

interface Mark {
  readonly atMs: number;
  readonly counts: Float64Array;
}

export class Recent {
  readonly #marks = new Map<string, Mark[]>();

  /**
   * Quantiles of about the last ten minutes; of all that was measured, until `name` has been asked for that long.
   * @returns NaN where nothing was measured
   */
  quantiles(name: string, distribution: Distribution, nowMs: number): (part: number) => number {
    const counts = distribution.counts();
    let marks = this.#marks.get(name) ?? [];
    // It was reset meanwhile.
    if (marks.at(-1)?.counts.some((count, at) => count > (counts[at] ?? 0))) marks = [];
    const before = marks.findLastIndex(({ atMs }) => atMs <= nowMs - WINDOW_MS);
    const oldest = marks[before]?.counts;
    marks = marks.slice(Math.max(before, 0));
    if (nowMs - (marks.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= MARK_INTERVAL_MS)
      marks.push({ atMs: nowMs, counts });
    this.#marks.set(name, marks);
    const recent = oldest === undefined ? counts : counts.map((count, at) => count - (oldest[at] ?? 0));
    return (part) => quantileOf(recent, part);
  }
}
