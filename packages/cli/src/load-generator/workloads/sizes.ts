import { createEmptyNode } from "../bulk.ts";
import { readsAndWrites } from "../traffic.ts";
import { type BenchmarkResult, opsPerSecond, type Settings, type Workload } from "../workload.ts";
import { createKeys, measureLoad } from "./traffic.ts";

const SIZES = [0, 100, 1024, 10_240, 102_400, 1_000_000];
const KEYS = 20;
/** Maximum number of data bytes in flight, in either direction. */
const IN_FLIGHT_BYTES = 8_000_000;

const sizeText = (bytes: number) =>
  bytes < 1000 ? `${bytes} B` : bytes < 1e6 ? `${Math.round(bytes / 1024)} KiB` : "1 MB";

/** Measures read and write throughput for data sizes from zero to just under the default request size limit. */
export const sizes: Workload = {
  name: "sizes",
  description: "read and write throughput for data sizes from 0 B to 1 MB",
  async run(context) {
    const results: BenchmarkResult[] = [];
    for (const sizeBytes of SIZES) {
      const root = `${context.root}/of-${sizeBytes}`;
      const paths = await createKeys(
        { ...context, root: await createEmptyNode(context.control, root) },
        KEYS,
        sizeBytes,
      );
      const load = limitLoad(context.settings, sizeBytes);
      for (const [kind, readPercent] of [
        ["read", 100],
        ["write", 0],
      ] as const) {
        const title = `${kind}s of ${sizeText(sizeBytes)}`;
        const result = await measureLoad(context, title, readsAndWrites(paths, { readPercent, sizeBytes }), load);
        results.push(opsPerSecond(`sizes.${sizeBytes}.${kind}`, title, result.perSecond));
      }
    }
    return results;
  },
};

/** Reduces the load to stay within IN_FLIGHT_BYTES: first the window per connection, then the number of connections. */
function limitLoad({ connections, window }: Settings, sizeBytes: number): { connections: number; window: number } {
  const requests = Math.max(1, Math.floor(IN_FLIGHT_BYTES / Math.max(1, sizeBytes)));
  const used = Math.min(connections, requests);
  return { connections: used, window: Math.max(1, Math.min(window, Math.floor(requests / used))) };
}
