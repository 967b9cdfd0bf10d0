/**
 * From a leader's death to the next write, by how its followers detect it. The leader is stopped, not killed: like a machine
 * without power it closes no connection, and only its silence tells. That is right after a write, the worst moment for all.
 *
 * Times are only compared at an equal rate of mistakes. A rate takes a day to show, so the margins are those of a simulated day
 * with bursts of congestion; here the network is calm, and a run with a mistake, under full load or at rest, fails.
 */
import { setTimeout as wait } from "node:timers/promises";
import { LoadSession, makeNode, milliseconds } from "../../../../packages/cli/dist/load-generator/index.js";
import type { Settings } from "../contender.ts";
import { loadServers } from "../load-server.ts";
import { fewerTurns, type Part, type Stage } from "../part.ts";
import { hostsOf, network, untilServing } from "../server-view.ts";

const LOAD = { connections: 30, window: 20, sizeBytes: 1024, readPercent: 50 };
/** With the load before it, enough for a detector to warm up. */
const REST_MS = 3000;

/** With bursts, phi errs no more at the short one than a fixed timeout at the careful one: `npm run detectors` checks that. */
export const FAILOVER_MARGINS_MS = { short: 100, careful: 964 };

function detecting(kind: string, marginMs: number): { title: string; settings: Settings } {
  const title = `${kind} marginMs=${marginMs}`;
  return { title, settings: { syncLimit: 5, "failureDetector.leader": `${title} warmUp=3` } };
}

const WAYS = [
  { key: "usual", title: "syncLimit=5", settings: { syncLimit: 5 } },
  { key: "shortest", title: "syncLimit=1", settings: { syncLimit: 1 } },
  { key: "phi", ...detecting("phi", FAILOVER_MARGINS_MS.short) },
  { key: "careful", ...detecting("fixed", FAILOVER_MARGINS_MS.careful) },
  { key: "hasty", ...detecting("fixed", FAILOVER_MARGINS_MS.short) },
];

export const failover: Part = {
  name: "failover",
  about: "three servers: from the silent death of the leader to the next write, with fixed timeouts and with phi",
  roles: ["ours"],
  turns: fewerTurns,
  async run(stage) {
    for (const { key, title, settings } of WAYS) {
      const tookMs = await failoverMs(stage, title, settings);
      stage.record(milliseconds(`failover.${key}`, `failover with ${title}, no mistake`, tookMs));
    }
  },
};

async function failoverMs(stage: Stage, title: string, settings: Settings): Promise<number> {
  const ensemble = await stage.contender.startEnsemble(settings);
  const witnesses: LoadSession[] = [];
  try {
    const leader = await ensemble.leader();
    const followers = ensemble.servers.filter((server) => server !== leader);
    for (const address of hostsOf(...followers)) witnesses.push(await LoadSession.open(network, address));
    await loadServers(stage, title, ensemble.servers, LOAD);
    await wait(REST_MS);
    // A follower that gives up its leader lets its clients go.
    await Promise.all(witnesses.map((session) => makeNode(session, "/before"))).catch((cause) => {
      throw new Error(`with ${title} a living leader was taken for dead`, { cause });
    });
    process.kill(leader.pid, "SIGSTOP");
    const diedMs = performance.now();
    try {
      // These writes end with their connections. Who connected before that would only wait with them.
      await Promise.allSettled(witnesses.map((session) => makeNode(session, "/meanwhile")));
      await Promise.all(followers.map(({ port }) => untilServing(port, "/after")));
      return performance.now() - diedMs;
    } finally {
      process.kill(leader.pid, "SIGKILL");
    }
  } finally {
    for (const session of witnesses) session.drop();
    await ensemble.end();
  }
}
