/** What subtrees may have and do have, added up for the first part of their paths. @see QuotaMetricsUtils */
import type { ServerInService } from "../service/server-in-service.ts";
import { namespaceKey } from "./namespace-key.ts";

/** No more are looked at, for it is one step; one with a long path counts for several. */
const MAX_QUOTAS = 50_000;
const LONG_PATH = 1024;

/** Each by namespace. */
export type QuotaSums = Readonly<Record<"count" | "bytes" | "countLimit" | "bytesLimit", ReadonlyMap<string, number>>>;

/** Looks at each quota once, for all figures together: there may be thousands. */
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
