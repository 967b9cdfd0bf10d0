import {
  createMany,
  fillerData,
  LoadSession,
  megabytes,
  opsPerSecond,
  readsAndWritesAmong,
  seconds,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { driveServer, loadServers, warmUp, warmUpWithTraffic } from "../load-server.ts";
import { hostsOf, network, peakMegabytes, residentMegabytes, settle, untilServing } from "../server-probes.ts";
import { halfTheRounds, type RunContext, type Suite } from "../suite.ts";
import type { RunningServer } from "../target.ts";
import { recordStall, withServer } from "../with-server.ts";

const ZNODE_BYTES = 100;
const ZNODES_PER_GROUP = 1000;
const ROOT = "/fill";
/** Number of points in the plot. */
const SAMPLES = 20;
const LOAD = { connections: 50, window: 20, sizeBytes: ZNODE_BYTES };

/**
 * Returns the path of the nth znode: first the root, then groups of 1,000 in which the parent precedes its children.
 */
export function filledPath(index: number): string {
  if (index === 0) return ROOT;
  const folder = `${ROOT}/d${Math.floor((index - 1) / ZNODES_PER_GROUP)}`;
  const at = (index - 1) % ZNODES_PER_GROUP;
  return at === 0 ? folder : `${folder}/n${at}`;
}

/**
 * Measures a server with a large tree: fill rate, peak memory, restart time, memory after the restart, and throughput
 * relative to a tree of 1,000 znodes.
 */
export const memory: Suite = {
  name: "memory",
  about: "a large tree of 100 B znodes: peak memory, restart time, memory after the restart, read and write throughput",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  async run(context) {
    const { target, record, scale } = context;
    const znodes = scale.znodes.toLocaleString("en-US");
    // A server of its own, so that both targets fill the tree without a warm-up.
    if (target.role === "candidate")
      await withServer(context, (small) => measureHotSet(context, small, "small", "1,000 znodes"));
    let server = await target.start();
    try {
      await untilServing(server.port);
      await server.longestStall();
      context.setStatus("filling");
      const rate = await fill(context, server);
      record(opsPerSecond("fill", "creating 100 B znodes over one connection, without a warm-up", rate));
      await settle();
      record(megabytes("memory.peak", `memory with ${znodes} znodes of 100 B, at peak`, peakMegabytes(server.pid)));
      await recordStall(context, [server]);
      await server.stop();
      context.setStatus("restarting");
      const startMs = performance.now();
      server = await target.start(server.dataDir);
      await untilServing(server.port);
      record(
        seconds(
          "restart",
          "restart with the large tree, until the first session",
          (performance.now() - startMs) / 1000,
        ),
      );
      await server.longestStall();
      await settle();
      record(megabytes("memory.restarted", "memory after the restart", residentMegabytes(server.pid)));
      if (target.role === "candidate") {
        await measureHotSet(context, server, "large", `${znodes} znodes`);
        await measureScatteredReads(context, server, `${znodes} znodes`);
      }
      await recordStall(context, [server]);
    } finally {
      await server.stop();
      target.remove(server.dataDir);
    }
  },
};

/** Creates the large tree and returns the znodes created per second. */
async function fill({ scale, draw, setStatus }: RunContext, { port, pid }: RunningServer): Promise<number> {
  const [address] = hostsOf({ port });
  if (address === undefined) throw new RangeError("no server");
  const session = await LoadSession.open(network, address);
  const points: [number, number][] = [];
  const startMs = performance.now();
  await createMany(session, scale.znodes, filledPath, {
    data: fillerData(ZNODE_BYTES),
    onProgress(done) {
      if (done < (points.length * scale.znodes) / SAMPLES) return;
      points.push([done, residentMegabytes(pid)]);
      setStatus(`filling, ${Math.round((done / scale.znodes) * 100)} %`);
    },
  });
  const tookMs = performance.now() - startMs;
  points.push([scale.znodes, residentMegabytes(pid)]);
  draw({ plot: "memory", name: "resident memory", points });
  await session.close();
  return (scale.znodes / tookMs) * 1000;
}

/** Measures reads and writes of 1,000 znodes at the current tree size. */
async function measureHotSet(context: RunContext, server: RunningServer, key: string, size: string): Promise<void> {
  const load = (activity: string, readPercent: number) =>
    loadServers(context, `${activity} with ${size}`, [server], { ...LOAD, readPercent });
  await warmUp(context, [server], { ...LOAD, readPercent: 50 });
  context.record(opsPerSecond(`grown.${key}.reads`, `reads of 100 B with ${size}`, (await load("reads", 100)).ops_s));
  context.record(opsPerSecond(`grown.${key}.writes`, `writes of 100 B with ${size}`, (await load("writes", 0)).ops_s));
}

/** Measures reads spread over the entire tree, using Vivarium's load generator. */
async function measureScatteredReads(context: RunContext, server: RunningServer, size: string): Promise<void> {
  const { znodes, seconds: duration } = context.scale;
  for (const [key, count] of [
    ["small", ZNODES_PER_GROUP],
    ["large", znodes],
  ] as const) {
    const title = `reads among ${key === "small" ? "1,000" : size.split(" ")[0]} of ${size}`;
    const traffic = readsAndWritesAmong(count, filledPath, { readPercent: 100, sizeBytes: ZNODE_BYTES });
    const { connections, window } = LOAD;
    await warmUpWithTraffic(context, server, { traffic, connections, window });
    const { perSecond } = await driveServer(context, title, server, {
      traffic,
      connections,
      window,
      seconds: duration,
    });
    context.record(opsPerSecond(`scattered.${key}`, title, perSecond));
  }
}
