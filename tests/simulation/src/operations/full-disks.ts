import type { ServerNode } from "../ensemble/server-node.ts";
import { snapshotsOf } from "../faults/damage.ts";
import type { PhaseOptions } from "./phase-options.ts";

const LIMIT_MS = 60_000;
/** The default of `autopurge.snapRetainCount`. */
const RETAINED_SNAPSHOTS = 3;
/** The space that a start needs in addition to two snapshots, for the small files. */
const SMALL_FILES_BYTES = 8192;

/**
 * Restarts all servers with automatic purging, and with no free space on any disk that a purge can help. They must
 * serve again before the operator makes space.
 */
export async function restartWithFullDisks({ sim, time, servers }: PhaseOptions): Promise<void> {
  for (const server of servers) server.kill();
  const fullServers = servers.filter(hasEnoughToPurge);
  sim.trace.add("-", "phase", `all servers restart, ${fullServers.length} of them with a full disk`);
  for (const { machine } of fullServers) machine.disk.capacityBytes = machine.disk.usedBytes;
  for (const server of servers) {
    server.configText += "\nautopurge.purgeInterval=1";
    server.start();
  }
  await time.until("every server purges and serves", LIMIT_MS, () => servers.every(({ isServing }) => isServing));
  for (const { machine } of fullServers) machine.disk.capacityBytes = Number.POSITIVE_INFINITY;
}

function hasEnoughToPurge({ machine }: ServerNode): boolean {
  const files = machine.disk.contents();
  const snapshots = snapshotsOf(files);
  const sizeOf = (path = ""): number => files.get(path)?.length ?? 0;
  // Deleting a file that a digest alarm has preserved frees no space.
  const isPreserved = (path: string): boolean => files.has(path.replace("/version-2/", "/preserved/version-2/"));
  const purgeable = snapshots.slice(RETAINED_SNAPSHOTS).filter((path) => !isPreserved(path));
  const purgeableBytes = purgeable.reduce((sum, path) => sum + sizeOf(path), 0);
  return purgeableBytes >= 2 * sizeOf(snapshots[0]) + SMALL_FILES_BYTES;
}
