import { namespaceKey } from "../metrics/index.ts";
import type { ServerInService } from "../service/index.ts";

/**
 * The maximum number of quotas that are summed. It is limited because the scan blocks the event loop. A quota with a
 * long path counts as several.
 */
const MAX_QUOTAS = 50_000;
const LONG_PATH = 1024;

/** Quota limits and usage, summed by top-level path. @see QuotaMetricsUtils */
export type QuotaSums = Readonly<Record<"count" | "bytes" | "countLimit" | "bytesLimit", ReadonlyMap<string, number>>>;

/** Computes all four sums in one pass, because there may be thousands of quotas. */
export function quotaSums(server: ServerInService | null): QuotaSums {
  const newSum = () => new Map<string, number>();
  const sums = { count: newSum(), bytes: newSum(), countLimit: newSum(), bytesLimit: newSum() };
  let work = 0;
  for (const { path, limits, stats } of server?.tree.quotas.all() ?? []) {
    work += 1 + path.length / LONG_PATH;
    if (work > MAX_QUOTAS) break;
    const namespace = namespaceKey(sums.count, path);
    const add = (sum: Map<string, number>, value: number) => sum.set(namespace, (sum.get(namespace) ?? 0) + value);
    add(sums.count, stats.count);
    add(sums.bytes, stats.bytes);
    add(sums.countLimit, limits.countHardLimit > -1 ? limits.countHardLimit : limits.count);
    add(sums.bytesLimit, limits.byteHardLimit > -1 ? limits.byteHardLimit : limits.bytes);
  }
  return sums;
}
