import type { Distribution } from "./summary.ts";
import { quantileOf } from "./summary.ts";

const WINDOW_MS = 600_000;
const MARK_INTERVAL_MS = 60_000;

interface Mark {
  readonly atMs: number;
  readonly counts: Float64Array;
}

/**
 * Computes quantiles over a sliding window, because dashboards need current values rather than values since startup.
 * Each read may store a checkpoint of the bucket counts. The checkpoint at the start of the window is subtracted from
 * the current counts.
 */
export class Recent {
  readonly #marks = new Map<string, Mark[]>();

  /**
   * Returns a quantile function for about the last ten minutes. It covers all measurements until `name` has been read
   * for that long, and returns NaN if there are none.
   */
  quantiles(name: string, distribution: Distribution, nowMs: number): (part: number) => number {
    const counts = distribution.counts();
    let marks = this.#marks.get(name) ?? [];
    // The distribution was reset since the last checkpoint.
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
