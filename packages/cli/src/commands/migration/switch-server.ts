import { rename } from "node:fs/promises";
import { basename, join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { fourLetterWord } from "@vivarium/client";
import { viewMembers } from "@vivarium/client/internal";
import { zxidHex } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { DataDirectories, listSnapshots, refuseUnfinishedRepair } from "@vivarium/server/internal/storage";
import { versionProblem } from "../apache-version.ts";
import { hasCaughtUp } from "../members/catch-up.ts";
import { isTlsOnly } from "./secure-hosts.ts";
import { type Service, ServiceError, StillRunningError } from "./service.ts";
import type { Survey } from "./survey.ts";
import { type VerifiedData, verifyData } from "./verify-data.ts";

export interface SwitchOptions {
  readonly config: ServerConfig;
  readonly survey: Survey;
  readonly from: Service;
  readonly to: Service;
  readonly withinMs: number;
  /** Receives progress messages. */
  onProgress(progress: string): void;
  /** Whether the operator has requested an abort. */
  isInterrupted(): boolean;
}

/** The migration failed, and the old server is running. The message gives the reason, without a full stop. */
export class RolledBackError extends Error {
  override readonly name = "WentBack";
}

/** The server that was started may be an Apache ZooKeeper older than 3.9. */
class UnsafeVersionError extends Error {}

/** How long a server may keep responding after its stop command has returned. */
const UNREACHABLE_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 250;
const INTERRUPTED = "the migration was interrupted";

/**
 * Stops the old server and starts the new one on the same data directory. The new server must catch up and match the
 * leader's digests. On any failure, the old server is restarted.
 *
 * @returns the result of verifying the new server's files
 * @throws RolledBackError after a rollback; ServiceError if the old server could not be restarted
 */
export async function switchServer(options: SwitchOptions): Promise<VerifiedData> {
  const { from, to, onProgress, isInterrupted } = options;
  onProgress("Stopping the old server.");
  const failure = await stop(from);
  if (!(await waitUntilUnreachable(options)))
    throw new RolledBackError(failure?.message ?? "the old server still responds after it was stopped");
  if (failure !== null) return rollBack(options, failure);
  if (isInterrupted()) return rollBack(options, new Error(INTERRUPTED));
  let oldSnapshots: readonly string[] = [];
  try {
    oldSnapshots = await snapshotPaths(options.config);
    onProgress("Starting the new server.");
    await to.start();
    return await waitUntilSynced(options, to);
  } catch (error) {
    // The stop command may fail for a server that never started. That is acceptable only if the server is really down,
    // because two servers must never run on one directory.
    const stopError = await stop(to);
    if (!(await waitUntilUnreachable(options))) {
      const problem = stopError?.message ?? "it still responds";
      throw new ServiceError(`${(error as Error).message}, and the new server could not be stopped: ${problem}`);
    }
    if (error instanceof UnsafeVersionError) await rejectNewSnapshots(options, oldSnapshots);
    return rollBack(options, error as Error);
  }
}

async function snapshotPaths(config: ServerConfig): Promise<string[]> {
  return (await listSnapshots(new NodeDisk(), new DataDirectories(config).snapshots)).map(({ path }) => path);
}

/**
 * Renames the snapshots that an old Apache ZooKeeper has written, so that no server loads them. They can lack the multis
 * that it dropped while it replayed the log, which still has them.
 */
async function rejectNewSnapshots({ config, onProgress }: SwitchOptions, known: readonly string[]): Promise<void> {
  const { snapshots } = new DataDirectories(config);
  for (const path of await snapshotPaths(config)) {
    if (known.includes(path)) continue;
    const rejected = join(snapshots, `rejected-${basename(path)}`);
    await rename(path, rejected);
    onProgress(`The new server's snapshot may lack writes, so it was renamed to ${rejected}.`);
  }
  await new NodeDisk().syncDirectory(snapshots);
}

/**
 * Returns the error of a failed stop command instead of throwing it, because the server may have stopped anyway.
 *
 * @throws StillRunningError
 */
async function stop(service: Service): Promise<Error | null> {
  try {
    await service.stop();
    return null;
  } catch (error) {
    if (error instanceof StillRunningError) throw error;
    return error as Error;
  }
}

/**
 * Restarts the old server. The caller must ensure that both servers are stopped.
 * @throws RolledBackError after the restart; ServiceError if the restart fails
 */
async function rollBack(options: SwitchOptions, reason: Error): Promise<never> {
  const { config, from, onProgress } = options;
  onProgress(`Rolling back: ${reason.message}.`);
  try {
    // The new server may have begun a repair. Apache ZooKeeper ignores the file that marks an unfinished repair, and
    // would vote with incomplete data.
    await refuseUnfinishedRepair(new NodeDisk(), new DataDirectories(config));
    await from.start();
    await waitUntilSynced({ ...options, isInterrupted: () => false }, from);
  } catch (error) {
    throw new ServiceError(`the old server failed to restart: ${(error as Error).message}`, { cause: error });
  }
  throw new RolledBackError(reason.message, { cause: reason });
}

/** Waits until the server's client port stops responding: a stop command may return before the server has exited. */
async function waitUntilUnreachable(options: SwitchOptions): Promise<boolean> {
  const untilMs = performance.now() + Math.min(UNREACHABLE_TIMEOUT_MS, options.withinMs);
  while (await isResponding(options)) {
    if (performance.now() > untilMs) return false;
    await wait(POLL_INTERVAL_MS);
  }
  return true;
}

async function isResponding({ survey }: SwitchOptions): Promise<boolean> {
  const { self, queryOptions } = survey;
  const [serverView] = await viewMembers(
    survey.members.filter(({ id }) => id === self.id),
    queryOptions,
  );
  return serverView?.responseTimeMs !== null;
}

/**
 * Waits until the server has caught up with the leader, then verifies its data.
 * @throws Error if the server exits, has an unsafe version, does not catch up in time, or has different data from the leader
 */
async function waitUntilSynced(options: SwitchOptions, service: Service): Promise<VerifiedData> {
  const { config, survey, withinMs, onProgress, isInterrupted } = options;
  const { members, queryOptions, self } = survey;
  const id = self.id as number;
  const poll = async () => {
    if (isInterrupted()) throw new Error(INTERRUPTED);
    await service.check();
    const views = await viewMembers(members, queryOptions);
    const started = views.find((server) => server.id === id);
    const problem = started?.isServing ? versionProblem(started.version) : undefined;
    if (problem !== undefined) throw new UnsafeVersionError(`server ${id} ${problem}`);
    return views;
  };
  if (!(await hasCaughtUp({ id, poll, withinMs, onProgress }))) {
    throw new Error(`server ${id} did not catch up within ${withinMs / 1000} s`);
  }
  const serverView = (await poll()).find((server) => server.id === id);
  const data = await verifyData(config, serverView?.zxid ?? Number.POSITIVE_INFINITY);
  if (data.differsAt !== null) {
    throw new Error(`the server's data differs from the leader's after transaction 0x${zxidHex(data.differsAt)}`);
  }
  // Vivarium also checks its in-memory digest after each transaction, and reports mismatches if `mntr` is allowed.
  const tls = isTlsOnly(config) ? queryOptions.tls : undefined;
  const metrics =
    serverView?.client && /vivarium/.test(serverView.version ?? "")
      ? await fourLetterWord(serverView.client, "mntr", { tls })
      : "";
  const mismatches = Number(/digest_mismatches_count\t(\d+)/.exec(metrics)?.[1] ?? 0);
  if (mismatches > 0) throw new Error(`the server has reported ${mismatches} digest mismatches`);
  return data;
}
