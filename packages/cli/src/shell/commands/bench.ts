import { CreateMode, childPath } from "@vivarium/client";
import { command } from "./command.ts";
import { integer, optional, path, seconds, taking } from "./parameters.ts";
import type { Work } from "./walk.ts";

/** The client's limit for requests in flight. Further requests would only queue in the client. */
const MOST_IN_FLIGHT = 1000;
const MOST_BYTES = 1_000_000;

/** A quick benchmark that uses the shell's session, including its TLS settings and credentials. */
export const bench = command({
  name: "bench",
  topic: "ensemble",
  does: "Measures read and write performance on a temporary ephemeral node under the path. For a full benchmark, use vivarium bench.",
  args: { path: optional(path) },
  flags: {
    seconds: taking("s", seconds, "Duration of each measurement (default 1)"),
    window: taking(
      "w",
      integer("requests", 1, MOST_IN_FLIGHT),
      "Requests in flight; a window of 1 is always measured first (default 100)",
    ),
    size: taking("", integer("bytes", 0, MOST_BYTES), "Data size (default 100)"),
  },
  example: "bench /app -s 0.1",
  writes: true,
  async *run({ path = ".", seconds = 1, window = 100, size = 100 }, shell) {
    const { zk, signal } = shell;
    const data = new Uint8Array(size);
    const name = childPath(shell.resolve(path), "vivarium-bench-");
    const node = await zk.create(name, data, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, signal });
    const calls = {
      reads: () => zk.getData(node.path, { signal }),
      writes: () => zk.setData(node.path, data, { signal }),
    };
    const rows = [];
    try {
      for (const inFlight of new Set([1, window])) {
        for (const [what, call] of Object.entries(calls)) {
          rows.push([what, inFlight, ...(await measure({ what, call, inFlight, seconds }, shell))]);
        }
      }
    } finally {
      // If the client is disconnected, the ephemeral node is deleted when the session ends.
      if (zk.state === "connected") await zk.delete(node.path, { ifExists: true });
    }
    yield { kind: "table", columns: ["load", "in flight", "per second", "average ms", "max ms"], rows };
  },
});

interface Load {
  readonly what: string;
  readonly call: () => Promise<unknown>;
  readonly inFlight: number;
  readonly seconds: number;
}

async function measure({ what, call, inFlight, seconds }: Load, { progress }: Work): Promise<number[]> {
  const startMs = performance.now();
  let [count, sumMs, longestMs] = [0, 0, 0];
  const again = async (): Promise<void> => {
    do {
      const askedMs = performance.now();
      await call();
      const tookMs = performance.now() - askedMs;
      sumMs += tookMs;
      longestMs = Math.max(longestMs, tookMs);
      progress.count(++count, what);
    } while (performance.now() - startMs < seconds * 1000);
  };
  await Promise.all(Array.from({ length: inFlight }, again));
  const perSecond = Math.round((count * 1000) / (performance.now() - startMs));
  return [perSecond, ...[sumMs / count, longestMs].map((ms) => Number(ms.toFixed(2)))];
}
