/** Where a member's files are. Its log has a disk of its own if that disk's mount point exists. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { EnsembleMember } from "@vivarium/test-support/processes";

export const logVolumeOf = ({ directory }: EnsembleMember): string => `${directory}-log`;

/** The mount points of the member's disks. */
export function volumesOf(member: EnsembleMember): string[] {
  return [member.directory, logVolumeOf(member)].filter((volume) => existsSync(volume));
}

/** On a separate disk, the server has to create this directory and its parent. */
export function dataLogDirOf(member: EnsembleMember): string {
  const volume = logVolumeOf(member);
  return existsSync(volume) ? join(volume, "zookeeper", "logs") : member.dataDir;
}

/** The member's `dataDir`, and its `dataLogDir` if that differs. */
export function dataDirectoriesOf(member: EnsembleMember): string[] {
  return [...new Set([member.dataDir, dataLogDirOf(member)])];
}

/** Makes the test's own changes to a member's files durable. */
export async function syncFileSystem(member: EnsembleMember): Promise<void> {
  await promisify(execFile)("sync", ["--file-system", ...volumesOf(member)]);
}
