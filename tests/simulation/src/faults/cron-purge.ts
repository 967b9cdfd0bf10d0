import { basename } from "node:path";
import type { ServerNode } from "../ensemble/server-node.ts";
import { logsOf, snapshotsOf } from "./damage.ts";

const KEPT_FILES = 5;
/** A purge by age keeps the files of a period in which the server has written this many snapshots. */
const KEPT_PERIOD_SNAPSHOTS = 3;

/**
 * Deletes old logs and snapshots as operators' scripts do, without looking at what the files contain: all but the
 * newest five of each kind, or all that were not modified for some time. Both rely on Apache ZooKeeper starting a log
 * together with a snapshot. The job runs on the server's machine, and ends if the server does.
 *
 * @returns the names of the deleted files
 */
export async function cronPurge({ machine: { disk } }: ServerNode, by: "count" | "age"): Promise<string[]> {
  const files = disk.contents();
  const [logs, snapshots] = [logsOf(files), snapshotsOf(files)];
  const paths = [];
  if (by === "count") paths.push(...logs.slice(KEPT_FILES), ...snapshots.slice(KEPT_FILES));
  else if (snapshots.length >= KEPT_PERIOD_SNAPSHOTS) {
    const modifiedMs = async (path: string): Promise<number> => (await disk.stat(path))?.modifiedMs ?? 0;
    const sinceMs = await modifiedMs(snapshots[KEPT_PERIOD_SNAPSHOTS - 1] as string);
    for (const path of [...logs, ...snapshots]) if ((await modifiedMs(path)) < sinceMs) paths.push(path);
  }
  for (const path of paths) await disk.unlink(path);
  return paths.map((path) => basename(path));
}
