import type { Distribution } from "./summary.ts";
import { quantileOf } from "./summary.ts";

const WINDOW_MS = 600_000;
const CHECKPOINT_INTERVAL_MS = 60_000;

interface Checkpoint {
  readonly atMs: number;
  readonly counts: Float64Array;
}

/**
 * Computes quantiles over a sliding window, because dashboards need current values rather than values since startup.
 * Each read may store a checkpoint of the bucket counts. The checkpoint at the start of the window is subtracted from
 * the current counts.
 */
export class RecentQuantiles {
  readonly #checkpoints = new Map<string, Checkpoint[]>();
  readonly #readNames = new Set<string>();

  /** Drops the checkpoints of the names that have not been read since the previous call, such as deleted namespaces. */
  forgetUnread(): void {
    for (const name of this.#checkpoints.keys()) if (!this.#readNames.has(name)) this.#checkpoints.delete(name);
    this.#readNames.clear();
  }

  /**
   * Returns a quantile function for about the last ten minutes. It covers all measurements until `name` has been read
   * for that long, and returns NaN if there are none.
   */
  quantiles(name: string, distribution: Distribution, nowMs: number): (fraction: number) => number {
    this.#readNames.add(name);
    const counts = distribution.counts();
    let checkpoints = this.#checkpoints.get(name) ?? [];
    // The distribution was reset since the last checkpoint.
    if (checkpoints.at(-1)?.counts.some((count, at) => count > (counts[at] ?? 0))) checkpoints = [];
    const before = checkpoints.findLastIndex(({ atMs }) => atMs <= nowMs - WINDOW_MS);
    const oldest = checkpoints[before]?.counts;
    checkpoints = checkpoints.slice(Math.max(before, 0));
    if (nowMs - (checkpoints.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= CHECKPOINT_INTERVAL_MS)
      checkpoints.push({ atMs: nowMs, counts });
    this.#checkpoints.set(name, checkpoints);
    const recent = oldest === undefined ? counts : counts.map((count, at) => count - (oldest[at] ?? 0));
    return (fraction) => quantileOf(recent, fraction);
  }
}
