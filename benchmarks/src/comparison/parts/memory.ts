import {
  createMany,
  dataOf,
  LoadSession,
  megabytes,
  opsPerSecond,
  readsAndWritesAmong,
  seconds,
} from "../../../../packages/cli/dist/load-generator/index.js";
import type { RunningServer } from "../contender.ts";
import { driveServer, loadServers } from "../load-server.ts";
import { fewerTurns, type Part, type Stage } from "../part.ts";
import { hostsOf, network, peakMegabytes, residentMegabytes, settle, untilServing } from "../server-view.ts";
import { recordStall } from "../with-server.ts";

const ZNODE_BYTES = 100;
const FOLDER = 1000;
const ROOT = "/fill";
/** Number of points in the plot. */
const SAMPLES = 20;
const CROWD = { connections: 50, window: 20, sizeBytes: ZNODE_BYTES };

/**
 * Returns the path of the nth znode: first the root, then groups of 1,000 in which the parent precedes its children.
 */
export function filledPath(index: number): string {
  if (index === 0) return ROOT;
  const folder = `${ROOT}/d${Math.floor((index - 1) / FOLDER)}`;
  const at = (index - 1) % FOLDER;
  return at === 0 ? folder : `${folder}/n${at}`;
}

/**
 * Measures a server with a large tree: fill rate, peak memory, restart time, memory after the restart, and throughput
 * relative to a tree of 1,000 znodes.
 */
export const memory: Part = {
  name: "memory",
  about: "a large tree of 100 B znodes: peak memory, restart time, memory after the restart, read and write throughput",
  roles: ["ours", "theirs"],
  turns: fewerTurns,
  async run(stage) {
    const { contender, record, scale } = stage;
    const znodes = scale.znodes.toLocaleString("en-US");
    let server = await contender.start();
    try {
      await untilServing(server.port);
      await server.longestStall();
      if (contender.role === "ours") await grown(stage, server, "small", "1,000 znodes");
      stage.doing("filling");
      const rate = await fill(stage, server);
      record(opsPerSecond("fill", "creating 100 B znodes over one connection", rate));
      await settle();
      record(megabytes("memory.peak", `memory with ${znodes} znodes of 100 B, at peak`, peakMegabytes(server.pid)));
      await recordStall(stage, [server]);
      await server.stop();
      stage.doing("restarting");
      const startMs = performance.now();
      server = await contender.start(server.dataDir);
      await untilServing(server.port);
      record(seconds("restart", "restart with the large tree, until the first session", (performance.now() - startMs) / 1000));
      await server.longestStall();
      await settle();
      record(megabytes("memory.restarted", "memory after the restart", residentMegabytes(server.pid)));
      if (contender.role === "ours") {
        await grown(stage, server, "large", `${znodes} znodes`);
        await scattered(stage, server, `${znodes} znodes`);
      }
      await recordStall(stage, [server]);
    } finally {
      await server.stop();
      contender.remove(server.dataDir);
    }
  },
};

/** Creates the large tree and returns the znodes created per second. */
async function fill({ scale, draw, doing }: Stage, { port, pid }: RunningServer): Promise<number> {
  const [address] = hostsOf({ port });
  if (address === undefined) throw new RangeError("no server");
  const session = await LoadSession.open(network, address);
  const points: [number, number][] = [];
  const startMs = performance.now();
  await createMany(session, scale.znodes, filledPath, {
    data: dataOf(ZNODE_BYTES),
    onProgress(done) {
      if (done < (points.length * scale.znodes) / SAMPLES) return;
      points.push([done, residentMegabytes(pid)]);
      doing(`filling, ${Math.round((done / scale.znodes) * 100)} %`);
    },
  });
  const tookMs = performance.now() - startMs;
  points.push([scale.znodes, residentMegabytes(pid)]);
  draw({ plot: "memory", name: "resident memory", points });
  await session.close();
  return (scale.znodes / tookMs) * 1000;
}

/** Measures reads and writes of 1,000 znodes at the current tree size. */
async function grown(stage: Stage, server: RunningServer, key: string, size: string): Promise<void> {
  const load = (doing: string, readPercent: number) =>
    loadServers(stage, `${doing} with ${size}`, [server], { ...CROWD, readPercent });
  await load("warming up", 50);
  stage.record(opsPerSecond(`grown.${key}.reads`, `reads of 100 B with ${size}`, (await load("reads", 100)).ops_s));
  stage.record(opsPerSecond(`grown.${key}.writes`, `writes of 100 B with ${size}`, (await load("writes", 0)).ops_s));
}

/** Measures reads spread over the entire tree, using Vivarium's load generator. */
async function scattered(stage: Stage, server: RunningServer, size: string): Promise<void> {
  const { znodes, seconds: duration } = stage.scale;
  for (const [key, count] of [
    ["small", FOLDER],
    ["large", znodes],
  ] as const) {
    const among = `reads among ${key === "small" ? "1,000" : size.split(" ")[0]} of ${size}`;
    const traffic = readsAndWritesAmong(count, filledPath, { readPercent: 100, sizeBytes: ZNODE_BYTES });
    const { connections, window } = CROWD;
    const { perSecond } = await driveServer(stage, among, server, { traffic, connections, window, seconds: duration });
    stage.record(opsPerSecond(`scattered.${key}`, among, perSecond));
  }
}
