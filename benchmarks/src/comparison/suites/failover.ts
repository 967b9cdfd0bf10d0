import { setTimeout as wait } from "node:timers/promises";
import { createEmptyNode, LoadSession, milliseconds } from "../../../../packages/cli/dist/load-generator/index.js";
import { loadServers } from "../load-server.ts";
import { hostsOf, network, untilServing } from "../server-probes.ts";
import { halfTheRounds, type RunContext, type Suite } from "../suite.ts";
import type { Settings } from "../target.ts";

const LOAD = { connections: 30, window: 20, sizeBytes: 1024, readPercent: 50 };
/** Idle time after the load. The load and this pause together give a failure detector enough heartbeats to warm up. */
const IDLE_MS = 3000;

/**
 * The failure detector margins (the extra time allowed for a late heartbeat) at which the detectors are comparable.
 * Under bursts of congestion, the phi detector with the `short` margin has no more false positives than a fixed timeout
 * with the `careful` margin. `npm run detectors` checks this.
 */
export const FAILOVER_MARGINS_MS = { short: 100, careful: 964 };

function detectorConfig(kind: string, marginMs: number): { title: string; settings: Settings } {
  const title = `${kind} marginMs=${marginMs}`;
  return { title, settings: { syncLimit: 5, "failureDetector.leader": `${title} warmUp=3` } };
}

const CONFIGURATIONS = [
  { key: "usual", title: "syncLimit=5", settings: { syncLimit: 5 } },
  { key: "shortest", title: "syncLimit=1", settings: { syncLimit: 1 } },
  { key: "phi", ...detectorConfig("phi", FAILOVER_MARGINS_MS.short) },
  { key: "careful", ...detectorConfig("fixed", FAILOVER_MARGINS_MS.careful) },
  { key: "hasty", ...detectorConfig("fixed", FAILOVER_MARGINS_MS.short) },
];

/**
 * Measures failover time, from a leader failure to the next write, for several failure detectors. The leader gets
 * SIGSTOP instead of SIGKILL: like a machine that loses power, it closes no connections, so only a timeout detects the
 * failure. It is stopped right after a write, which is the worst case for every detector.
 *
 * Detection times are comparable only at equal false-positive rates. Measuring a rate takes a day, so the margins come
 * from a simulated day with bursts of congestion. The real network here has no congestion, and any false positive,
 * under load or idle, fails the run.
 */
export const failover: Suite = {
  name: "failover",
  about: "three servers: failover time after the leader stops responding, with fixed timeouts and with phi",
  roles: ["candidate"],
  rounds: halfTheRounds,
  async run(context) {
    for (const { key, title, settings } of CONFIGURATIONS) {
      const tookMs = await failoverMs(context, title, settings);
      context.record(milliseconds(`failover.${key}`, `failover with ${title}, no false positives`, tookMs));
    }
  },
};

async function failoverMs(context: RunContext, title: string, settings: Settings): Promise<number> {
  const ensemble = await context.target.startEnsemble(settings);
  const followerSessions: LoadSession[] = [];
  try {
    const leader = await ensemble.leader();
    const followers = ensemble.servers.filter((server) => server !== leader);
    for (const address of hostsOf(...followers)) followerSessions.push(await LoadSession.open(network, address));
    await loadServers(context, title, ensemble.servers, LOAD);
    await wait(IDLE_MS);
    // A follower that suspects its leader disconnects its clients, so these writes would fail.
    await Promise.all(followerSessions.map((session) => createEmptyNode(session, "/before"))).catch((cause) => {
      throw new Error(`false positive with ${title}: a healthy leader was declared dead`, { cause });
    });
    process.kill(leader.pid, "SIGSTOP");
    const diedMs = performance.now();
    try {
      // Wait until the followers detect the failure and drop their connections, which fails these writes. A new client
      // that connected earlier would block too.
      await Promise.allSettled(followerSessions.map((session) => createEmptyNode(session, "/meanwhile")));
      await Promise.all(followers.map(({ port }) => untilServing(port, "/after")));
      return performance.now() - diedMs;
    } finally {
      process.kill(leader.pid, "SIGKILL");
    }
  } finally {
    for (const session of followerSessions) session.drop();
    await ensemble.end();
  }
}
