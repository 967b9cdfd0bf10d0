import { CreateMode, childPath } from "@vivarium/client";
import { command } from "./command.ts";
import { integer, optional, path, seconds, valueFlag } from "./parameters.ts";
import type { TaskContext } from "./walk.ts";

/** The client's limit for requests in flight. Further requests would only queue in the client. */
const MAX_IN_FLIGHT = 1000;
const MAX_DATA_BYTES = 1_000_000;

/** A quick benchmark that uses the shell's session, including its TLS settings and credentials. */
export const bench = command({
  name: "bench",
  topic: "ensemble",
  description:
    "Measures read and write performance on a temporary ephemeral node under the path. For a full benchmark, use vivarium bench.",
  args: { path: optional(path) },
  flags: {
    seconds: valueFlag("s", seconds, "Duration of each measurement (default 1)"),
    window: valueFlag(
      "w",
      integer("requests", 1, MAX_IN_FLIGHT),
      "Requests in flight; a window of 1 is always measured first (default 100)",
    ),
    size: valueFlag("", integer("bytes", 0, MAX_DATA_BYTES), "Data size (default 100)"),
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
        for (const [operation, call] of Object.entries(calls)) {
          rows.push([operation, inFlight, ...(await measure({ operation, call, inFlight, seconds }, shell))]);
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
  readonly operation: string;
  readonly call: () => Promise<unknown>;
  readonly inFlight: number;
  readonly seconds: number;
}

async function measure({ operation, call, inFlight, seconds }: Load, { progress }: TaskContext): Promise<number[]> {
  const startMs = performance.now();
  let [count, sumMs, maxMs] = [0, 0, 0];
  const runLoop = async (): Promise<void> => {
    do {
      const sentMs = performance.now();
      await call();
      const tookMs = performance.now() - sentMs;
      sumMs += tookMs;
      maxMs = Math.max(maxMs, tookMs);
      progress.count(++count, operation);
    } while (performance.now() - startMs < seconds * 1000);
  };
  await Promise.all(Array.from({ length: inFlight }, runLoop));
  const perSecond = Math.round((count * 1000) / (performance.now() - startMs));
  return [perSecond, ...[sumMs / count, maxMs].map((ms) => Number(ms.toFixed(2)))];
}
