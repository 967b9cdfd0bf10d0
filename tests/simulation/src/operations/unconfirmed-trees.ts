import type { QuorumPeer } from "@vivarium/server/internal/startup";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Simulation } from "../environment/simulation.ts";
import type { PhaseOptions } from "./phase-options.ts";

const CHECK_INTERVAL_MS = 5000;
/** The number of checks without service after which the operator acts. The servers' abstentions repeat sooner. */
const MAX_FAILED_CHECKS = 6;

/**
 * Simulates the operator of an ensemble in which no quorum can confirm a tree. A leader that may have crossed a gap
 * sends no snapshot and no DIFF across that gap, because that could overwrite the only complete copy. The servers then
 * advise to accept the data, and the operator does so on the voter with the longest history.
 *
 * Any other ensemble must recover by itself: one with a quorum of voters that suspect no gap, and one whose suspects
 * share a gap and can send each other a DIFF.
 */
export function watchUnconfirmedTrees({ sim, servers, swarm }: Pick<PhaseOptions, "sim" | "servers" | "swarm">): void {
  const voters = servers.slice(0, swarm.servers);
  const { snapshotSizeFactor, replicationMemoryLimit } = swarm.knobs.settings;
  const mayNeedSnapshots = snapshotSizeFactor !== undefined || replicationMemoryLimit !== undefined;
  const needsOperator = (): boolean => {
    if (voters.some(({ isUp, isServing }) => !isUp || isServing)) return false;
    const gaps = voters.map(gapBefore).filter((gap) => gap !== undefined);
    return gaps.length > voters.length / 2 && (mayNeedSnapshots || new Set(gaps).size > 1);
  };
  let failedChecks = 0;
  const check = (): void => {
    failedChecks = needsOperator() ? failedChecks + 1 : 0;
    if (failedChecks === MAX_FAILED_CHECKS)
      acceptData(
        sim,
        voters.reduce((a, b) => (b.highestZxid > a.highestZxid ? b : a)),
      );
    sim.loop.after(CHECK_INTERVAL_MS, null, check);
  };
  check();
}

/** Restarts a server with `digest.onMismatch=log` for one start, which closes its alarm. */
export function acceptData(sim: Simulation, server: ServerNode): void {
  sim.trace.add(server.name, "fault", "no other member can confirm its tree, so the operator accepts its data");
  const { configText } = server;
  server.kill();
  server.configText = `${configText}\ndigest.onMismatch=log\n`;
  server.start();
  sim.loop.after(CHECK_INTERVAL_MS, null, () => {
    server.configText = configText;
  });
}

const gapBefore = ({ running }: ServerNode) => (running as QuorumPeer).database.digestAlarm.gapBefore;
