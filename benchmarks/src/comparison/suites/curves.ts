import {
  childPaths,
  createEmptyNode,
  createMany,
  creates,
  fillerData,
  readsAndWrites,
  TIMELINE_MS,
  withSessions,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { driveServer, warmUpWithTraffic } from "../load-server.ts";
import { hostsOf, network } from "../server-probes.ts";
import { oneRound, type RunContext, type Suite } from "../suite.ts";
import type { RunningServer } from "../target.ts";
import { withServer } from "../with-server.ts";

const CONNECTIONS = 50;
const WINDOW = 20;
const WINDOWS = [1, 2, 5, 10, 20, 50];
const KEYS = 1000;
const SIZE_BYTES = 1024;
/** The latency quantiles to plot, denser in the tail. */
const QUANTILES = [0.01, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99, 0.995, 0.999, 0.9995, 0.9999];
const SLOT_MS = 500;

/** Collects the data for the plots, using Vivarium's load generator. */
export const curves: Suite = {
  name: "curves",
  about: "data for the plots: throughput by window size, latency distribution, throughput during snapshots",
  roles: ["candidate", "baseline"],
  rounds: oneRound,
  run: (context) =>
    withServer(context, async (server) => {
      const paths = childPaths("/bench", KEYS);
      await withSessions(network, hostsOf(server), { count: 1 }, async (sessions) => {
        for (const control of sessions) {
          for (const parent of ["/bench", "/created"]) await createEmptyNode(control, parent);
          await createMany(control, KEYS, (index) => paths[index] as string, { data: fillerData(SIZE_BYTES) });
        }
      });
      await windows(context, server, paths);
      await timeline(context, server);
    }),
};

/** Measures the throughput for each window size, and the latency distribution for the default size. */
async function windows(context: RunContext, server: RunningServer, paths: readonly string[]): Promise<void> {
  const { draw, scale } = context;
  for (const [name, readPercent] of [
    ["reads", 100],
    ["writes", 0],
  ] as const) {
    const traffic = readsAndWrites(paths, { readPercent, sizeBytes: SIZE_BYTES });
    const load = { traffic, connections: CONNECTIONS, seconds: scale.seconds / 2 };
    await warmUpWithTraffic(context, server, { ...load, window: WINDOW });
    const points: [number, number][] = [];
    for (const window of WINDOWS) {
      const { perSecond, all } = await driveServer(context, `${name}, window ${window}`, server, { ...load, window });
      points.push([window, Math.round(perSecond)]);
      if (window !== WINDOW) continue;
      draw({
        plot: "latency",
        name,
        points: QUANTILES.map((quantile) => [quantile, all.percentile(100 * quantile) / 1000]),
      });
    }
    draw({ plot: "window", name, points });
  }
}

/** Measures creates per second in half-second intervals. */
async function timeline(context: RunContext, server: RunningServer): Promise<void> {
  const load = { connections: 20, window: 100, seconds: context.scale.createSeconds };
  const traffic = creates("/created", 100);
  const { timeline: tenths } = await driveServer(context, "creates", server, { traffic, ...load });
  const perSlot = SLOT_MS / TIMELINE_MS;
  const points: [number, number][] = [];
  for (let at = 0; at + perSlot <= tenths.length; at += perSlot) {
    const count = tenths.slice(at, at + perSlot).reduce((sum, tenth) => sum + tenth, 0);
    points.push([(at * TIMELINE_MS) / 1000, (count / SLOT_MS) * 1000]);
  }
  context.draw({ plot: "snapshots", name: "creates", points });
}
