import { microseconds, opsPerSecond } from "../../../../packages/cli/src/load-generator/index.ts";
import { loadServers, warmUp } from "../load-server.ts";
import { halfTheRounds, type Suite } from "../suite.ts";
import { withServer } from "../with-server.ts";

/** Measures creates over a period long enough to include snapshots. */
export const snapshots: Suite = {
  name: "snapshots",
  about: "creates of 100 B, 20 connections × 100 in flight, while snapshots are written",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  run: (context) =>
    withServer(context, async (server) => {
      const load = { connections: 20, window: 100, sizeBytes: 100, readPercent: 0, creates: true };
      // A warm-up with creates would add a different number of znodes to each server.
      await warmUp(context, [server], { ...load, creates: false });
      const creates = await loadServers(context, "creates", [server], {
        ...load,
        seconds: context.scale.createSeconds,
      });
      context.record(opsPerSecond("creates", "creates of 100 B during snapshots", creates.ops_s));
      context.record(microseconds("creates.p99", "creates during snapshots, 99th percentile", creates.write_p99_us));
    }),
};
