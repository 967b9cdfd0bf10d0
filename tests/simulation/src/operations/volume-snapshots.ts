import { zxidHex } from "@vivarium/core/protocol";
import { createLogger } from "@vivarium/core/runtime";
import { acceptData } from "@vivarium/server/internal/rollback";
import { AHEAD_OF_LEADER } from "@vivarium/server/internal/zab";
import { checkTree } from "../checkers/check-tree.ts";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { LeaderChecker } from "../checkers/leaders.ts";
import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { BOTH_VOLUMES, DATA_VOLUME, LOG_VOLUME } from "../ensemble/zoo-cfg.ts";
import type { Files } from "../environment/offline-disk.ts";
import { logsOf, snapshotsOf } from "../faults/damage.ts";
import type { Survivors } from "./disaster-recovery.ts";
import type { PhaseOptions } from "./phase-options.ts";
import { ProbeClient } from "./probe-client.ts";

interface VolumeSnapshot {
  readonly server: ServerNode;
  readonly volume: RegExp;
  readonly files: Files;
}

const LIMIT_MS = 60_000;
/** The longest time between two snapshots. */
const INTERVAL_MS = 300;
/** How long the operator watches the servers before concluding that they do not recover by themselves. */
const WATCH_MS = 3000;
const WRITES = 5;

/**
 * Takes a snapshot of each volume while a client writes, one after another, and later rolls all servers back to them.
 * If the servers do not all serve, the operator follows their advice and runs `vivarium repair --accept-data` on each.
 * They must then serve a prefix of the history that has every transaction from before the first snapshot.
 */
export async function rollBackVolumes(options: PhaseOptions): Promise<Survivors> {
  const { sim, time, servers, committedHistory: old, quietMs } = options;
  const base = old.lastZxid;
  const snapshots = await takeSnapshots(options);
  sim.trace.add("-", "phase", "all volumes are rolled back to their snapshots");
  const committedHistory = historyFrom(old, base);
  const leaders = new LeaderChecker(committedHistory.report);
  for (const server of servers) {
    server.powerOff();
    server.checkers = { committedHistory, leaders };
    server.alarmCauses.add("damage");
    server.onStartRefused = () => true;
  }
  for (const { server, volume, files } of snapshots) server.machine.disk.replaceFiles(volume, files);
  const areServing = (): boolean => servers.every(({ isServing }) => isServing);
  for (const server of servers) server.start();
  await time.advance(WATCH_MS, () => servers.some(({ isServing }) => isServing));
  if (!servers.some(({ isServing }) => isServing)) await acceptAll(options);
  const hasSettled = (server: ServerNode): boolean => server.isServing || isAhead(server);
  await time.until("every server serves after the rollback", LIMIT_MS, () => servers.every(hasSettled));
  for (const server of servers.filter(isAhead)) {
    sim.trace.add(server.name, "fault", "has later data than the leader, so the operator gives it an empty disk");
    server.replaceDisk();
    server.start();
  }
  await time.until("every server serves after the rollback", LIMIT_MS, areServing);
  const probe = new ProbeClient(sim, 5, servers);
  probe.write(WRITES);
  await time.until("the servers accept writes", LIMIT_MS, () => probe.createdPaths.length === WRITES);
  probe.kill();
  await time.advance(quietMs);
  for (const { name, running } of servers) checkTree(name, running.server.tree, committedHistory);
  time.throwIfViolated();
  return { servers, committedHistory };
}

/** Whether a server is refused because its snapshot is the latest, and it had no part in the election. */
function isAhead(server: ServerNode): boolean {
  const reason = server.isRefused ? server.running.status().outOfService : undefined;
  return reason?.includes(AHEAD_OF_LEADER) === true;
}

async function takeSnapshots({ sim, time, servers, swarm }: PhaseOptions): Promise<VolumeSnapshot[]> {
  const rng = sim.rng("disaster");
  const volumes = swarm.hasLogVolume ? [DATA_VOLUME, LOG_VOLUME] : [BOTH_VOLUMES];
  const remaining = servers.flatMap((server) => volumes.map((volume) => ({ server, volume })));
  const snapshots: VolumeSnapshot[] = [];
  const probe = new ProbeClient(sim, 4, servers);
  while (remaining.length > 0) {
    const count = probe.createdPaths.length + rng.between(1, WRITES);
    probe.write(count);
    await time.until("a client writes", LIMIT_MS, () => probe.createdPaths.length >= count);
    await time.advance(rng.ms(0, INTERVAL_MS));
    for (const { server, volume } of remaining.splice(rng.int(remaining.length), 1)) {
      sim.trace.add(server.name, "fault", `a snapshot of ${volume} is taken`);
      snapshots.push({ server, volume, files: server.machine.disk.contents() });
    }
  }
  probe.kill();
  return snapshots;
}

/** A history that ends at `base`, and that the first server to serve may extend with later transactions of `old`. */
function historyFrom(old: CommittedHistory, base: number): CommittedHistory {
  const next = old.copyUpTo(base);
  for (const txn of old.transactions) if (txn.zxid > base) next.recordPending({ ...txn }, old.before(txn.zxid));
  return next;
}

async function acceptAll({ sim, time, servers, committedHistory }: PhaseOptions): Promise<void> {
  const starts = servers.map((server) => {
    server.kill();
    return server.keepDown();
  });
  for (const server of servers) {
    const { name, config, machine } = server;
    const { disk, clock, network } = machine;
    const logger = createLogger({ now: () => 0, write: () => {} });
    const environment = { disk, clock, network, random: sim.stream("programs").fork(`accept on ${name}`) };
    const run = (isConfirmed: boolean) =>
      time.waitFor(
        `the data of ${name} is accepted`,
        server.withDisk(() => acceptData({ config, logger, environment, isConfirmed })),
      );
    // Without any log, the command leaves the choice of the snapshot to the operator.
    while (logsOf(disk.contents()).length === 0) {
      const preview = await run(false);
      if (!("isFuzzy" in preview && preview.isFuzzy)) break;
      sim.trace.add(name, "fault", "it has no log that completes its newest snapshot, so the operator moves that away");
      disk.setContent(snapshotsOf(disk.contents())[0] as string, null);
    }
    server.isAcceptingData = true;
    const result = await run(true);
    server.isAcceptingData = false;
    const zxid = result.outcome === "not needed" ? "" : ` up to 0x${zxidHex(result.lastZxid)}`;
    sim.trace.add(name, "fault", `repair --accept-data: ${result.outcome}${zxid}`);
    if (result.outcome === "refused") {
      committedHistory.report(violation("an operator's command succeeds", `${name} refuses its data`, name));
    }
  }
  for (const start of starts) start();
}
