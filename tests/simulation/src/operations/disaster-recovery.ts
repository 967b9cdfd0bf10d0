/**
 * Ends a run with a disaster and the operator's response, using the code of `vivarium restore` and `vivarium recover`.
 * Both start a new history from a prefix of the old one. The servers must then serve exactly that prefix without its
 * sessions, accept writes, and reject members that still have the old history.
 */

import { Role, type Txn, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import { createLogger } from "@vivarium/core/runtime";
import { endOf, findRestorePoint, loadBackup, restoreDirectory } from "@vivarium/server/internal/backup";
import { withOnlyServer } from "@vivarium/server/internal/config";
import { recoverMember } from "@vivarium/server/internal/startup";
import { checkNoSessionsRemain } from "../checkers/check-sessions.ts";
import { checkTree } from "../checkers/check-tree.ts";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { type CommittedTxn, committedFrom } from "../checkers/committed-txn.ts";
import { LeaderChecker } from "../checkers/leaders.ts";
import { hex } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { BackupSet } from "./backups.ts";
import type { PhaseOptions } from "./phase-options.ts";
import { ProbeClient } from "./probe-client.ts";

/** The servers that have the new history. They are serving, and have logged all its transactions. */
export interface Survivors {
  readonly servers: readonly ServerNode[];
  readonly committedHistory: CommittedHistory;
}

const LIMIT_MS = 180_000;
const WRITES = 5;
const KEEP_SESSIONS_SHARE = 1 / 4;

/**
 * Restores the data directories from a backup, to a random transaction. Sometimes the operator misses one member, which
 * restarts with its old data.
 */
export async function restoreFromBackup(options: PhaseOptions, sets: readonly BackupSet[]): Promise<Survivors> {
  const { sim, time, servers, committedHistory } = options;
  const rng = sim.rng("disaster");
  const { backups } = rng.pick(sets);
  const points = committedHistory.transactions.filter(({ zxid }) =>
    backups.some(
      ({ manifest }) => manifest.snapshot.wholeFrom <= zxid && zxid <= Math.min(endOf(manifest), manifest.committed),
    ),
  );
  if (points.length === 0) return options;
  const { backup, through } = await findRestorePoint(backups, { zxid: rng.pick(points).zxid });
  const lastEpoch = Math.max(...backups.map(({ manifest }) => zxidEpoch(endOf(manifest))));
  const keepSessions = rng.chance(KEEP_SESSIONS_SHARE);
  const unrestoredServers = servers.length > 1 && rng.chance(0.5) ? [rng.pick(servers)] : [];
  const restored = servers.filter((server) => !unrestoredServers.includes(server));
  const names = restored.map(({ name }) => name).join(", ");
  sim.trace.add("-", "phase", `${names} are restored to 0x${zxidHex(through)} from ${backup.path}`);
  for (const server of servers) server.kill();
  for (const server of restored) {
    const { disk, clock } = server.machine;
    const { tree } = await loadBackup(backup, through);
    await time.waitFor(`${server.name} is emptied`, server.wipe());
    const restore = () =>
      restoreDirectory({ disk, clock, dataDir: server.config.dataDir, tree, lastEpoch, keepSessions });
    await time.waitFor(`${server.name} is restored`, server.withDisk(restore));
    server.powerOff();
  }
  const next = committedHistory.fork({ base: through, keepSessions });
  await serveNewHistory(options, { servers: restored, committedHistory: next }, unrestoredServers);
  return { servers: restored, committedHistory: next };
}

/**
 * Kills all servers during writes, and recovers one of them as a single-server cluster. Some of the others then restart
 * with their old data.
 */
export async function recoverFromOne(options: PhaseOptions): Promise<Survivors> {
  const { sim, time, servers, committedHistory } = options;
  const rng = sim.rng("disaster");
  const members = servers.filter(({ id, membership }) => membership.includes(`server.${id}=`));
  const survivor = rng.pick(members);
  const probe = new ProbeClient(sim, 1, servers);
  probe.write(4 * WRITES);
  await time.until("a client writes", LIMIT_MS, () => probe.createdPaths.length > 0);
  await time.advance(rng.ms(0, 50));
  const required = committedHistory.last(survivor.running.status().lastSafe);
  survivor.powerOff();
  await time.advance(rng.ms(0, 100));
  probe.kill();
  for (const server of servers) server.kill();
  sim.trace.add("-", "phase", `all servers are lost, and ${survivor.name} is recovered`);

  const keepSessions = rng.chance(KEEP_SESSIONS_SHARE);
  const { disk, clock } = survivor.machine;
  const replayed = new Map<number, CommittedTxn>();
  // Collect the replayed transactions. Skip those that close the old sessions: they reuse the last zxid and are not
  // part of the log.
  const onApplied = (txn: Txn): void => {
    if (!replayed.has(txn.header.zxid) && txn.header.time > 0)
      replayed.set(txn.header.zxid, committedFrom(txn, null, 0));
  };
  const environment = { disk, clock, random: sim.stream("programs").fork("recover"), onApplied };
  const logger = createLogger({ now: () => 0, write: ({ message }) => sim.trace.add(survivor.name, "log", message) });
  const recover = async () => {
    const config = await survivor.readConfig();
    const self = config.membership.members.find(({ id }) => id === survivor.id);
    // If the simulator keeps the configuration in memory, the command has no zoo.cfg to rewrite, so update it here.
    if (config.file === undefined && self !== undefined) {
      survivor.configText = withOnlyServer(survivor.configText, { ...self, role: Role.participant });
    }
    // Wrong digests can look like a gap, which the command refuses until the operator accepts the data.
    const digestOnMismatch = survivor.alarmCauses.has("wrong digest") ? "log" : config.digestOnMismatch;
    return recoverMember({ config: { ...config, digestOnMismatch }, logger, environment, keepSessions });
  };
  const { baseZxid, isFuzzy } = await time.waitFor(`${survivor.name} is recovered`, survivor.withDisk(recover));
  survivor.powerOff();
  if (baseZxid < required) {
    const message = `${survivor.name} is recovered at 0x${zxidHex(baseZxid)}, but it had 0x${zxidHex(required)}`;
    committedHistory.report(violation("committed transactions survive", message, survivor.name));
  }
  // The server has only fuzzy snapshots, so the recovered state is inexact and the command prints a warning. The result
  // cannot be compared with the model.
  if (isFuzzy) return { servers: [], committedHistory };
  const proposed = [...replayed.values()]
    .filter(({ zxid }) => zxid > committedHistory.lastZxid)
    .sort((a, b) => a.zxid - b.zxid);
  const survivors = {
    servers: [survivor],
    committedHistory: committedHistory.fork({ base: baseZxid, keepSessions, proposed }),
  };
  const returning = servers.filter((server) => server !== survivor && rng.chance(0.5));
  await serveNewHistory(options, survivors, returning);
  return survivors;
}

/**
 * Starts the servers of the new history and checks that they serve it correctly.
 *
 * @param staleServers Servers that start with the old data. They are still checked against the old history, so it is a
 *   violation if they serve any of the new one. A quorum of them may continue the old history.
 */
async function serveNewHistory(
  { sim, time, quietMs }: PhaseOptions,
  { servers, committedHistory }: Survivors,
  staleServers: readonly ServerNode[],
): Promise<void> {
  const leaders = new LeaderChecker(committedHistory.report);
  const areServing = (): boolean => servers.every(({ isServing }) => isServing);
  const closed = [...committedHistory.model.sessions.values()].filter(({ closedAt }) => closedAt !== null);
  for (const server of servers) {
    server.checkers = { committedHistory, leaders, onMembership: () => {} };
    server.start();
  }
  await time.until("the new history is served", LIMIT_MS, areServing);
  for (const { name, running } of servers) {
    const survivingSession = closed.find(({ id }) => running.server.tree.sessions.has(id));
    if (survivingSession === undefined) continue;
    committedHistory.report(
      violation("a new history expires the old sessions", `${name} has session 0x${hex(survivingSession.id)}`, name),
    );
  }
  for (const server of staleServers) server.start();
  // Servers of the old and the new history log errors about each other.
  if (staleServers.length > 0)
    for (const server of [...servers, ...staleServers]) server.alarmCauses.add("other history");
  const probe = new ProbeClient(sim, 2, servers);
  probe.write(WRITES);
  await time.until("the new history accepts writes", LIMIT_MS, () => probe.createdPaths.length === WRITES);
  probe.kill();
  await time.advance(quietMs);
  for (const server of staleServers) server.kill();
  await time.until("the new history is still served", LIMIT_MS, areServing);
  const lost = probe.createdPaths.find((path) => !committedHistory.model.nodes.has(path));
  if (lost !== undefined)
    committedHistory.report(violation("acknowledged writes are committed", `${lost} does not exist`, lost));
  checkNoSessionsRemain(committedHistory);
  for (const { name, running } of servers) checkTree(name, running.server.tree, committedHistory);
  time.throwIfViolated();
}
