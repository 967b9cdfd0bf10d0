/**
 * The repair marker, `dataDir/version-2/repair`. While it exists, the data directory is incomplete and its server must not
 * vote. It is written before any file is moved and removed after the copy from the leader is durable.
 *
 * Format: one line of JSON, then one line with the Adler-32 checksum of the first.
 */
import { join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { adler32 } from "./adler32.ts";
import { readSmallFile, writeFileAtomically } from "./atomic-file.ts";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import type { DataDirectories } from "./data-directories.ts";
import { storageErrorFrom } from "./storage-error.ts";

export const REPAIR_MARKER_FILE = "repair";

/**
 * Why a member has no complete data: its files were damaged, the operator ran `vivarium repair`, it is new, or it is
 * setting aside the files of an unused standalone server.
 */
export type RepairCause = "damage" | "operator" | "join" | "standalone";

export interface RepairMarker {
  readonly cause: RepairCause;
  /** What was wrong, for the operator. */
  readonly reason: string;
  /** What remains to be done: move the files to `quarantine`, copy from the leader, or move `original` back. */
  readonly step: "quarantine" | "sync" | "undo";
  /** The name of the latest quarantine directory of this repair; null if there is none. */
  readonly quarantine: string | null;
  /** The name of the quarantine directory with the files from before this repair; null if there were no files. */
  readonly original: string | null;
  /** The epoch files were missing or damaged, so they may be lower than an epoch that this member has accepted. */
  readonly epochsLost: boolean;
  /** The confirmed cluster ID of the damaged files. Absent if they had none, or if the operator requested the repair. */
  readonly clusterId?: string;
}

/** The value used for an unreadable marker. The data is still incomplete, so every field assumes the worst case. */
const DAMAGED_MARKER: RepairMarker = {
  cause: "damage",
  reason: "an earlier repair is unfinished, and its marker is damaged",
  step: "quarantine",
  quarantine: null,
  original: null,
  epochsLost: true,
};

type MarkerLocation = Pick<DataDirectories, "snapshots">;

export function repairMarkerPath({ snapshots }: MarkerLocation): string {
  return join(snapshots, REPAIR_MARKER_FILE);
}

/**
 * Reads the marker without changing anything.
 * @returns null if the directory is not being repaired
 * @throws StorageError if the file cannot be read
 */
export async function readRepairMarker(disk: Disk, directories: MarkerLocation): Promise<RepairMarker | null> {
  const bytes = await readSmallFile(disk, repairMarkerPath(directories));
  if (bytes === null) return null;
  const [json = "", checksum] = bytes.split("\n");
  if (checksum !== checksumOf(json)) return DAMAGED_MARKER;
  return JSON.parse(Buffer.from(json, "latin1").toString()) as RepairMarker;
}

/**
 * Rejects a directory whose repair is unfinished. Used by callers that need complete data, such as a backup or a
 * standalone server.
 * @throws DamagedDataError if the marker exists
 */
export async function refuseUnfinishedRepair(disk: Disk, directories: MarkerLocation): Promise<void> {
  const marker = await readRepairMarker(disk, directories);
  if (marker === null) return;
  const undo =
    marker.original === null ? "" : " `vivarium repair --undo` brings back the files from before the repair.";
  throw new DamagedDataError(
    Damage.missing,
    repairMarkerPath(directories),
    `the data is incomplete, because this member has not finished copying it from a leader (${marker.reason})`,
    `Run it in its ensemble until it serves, or use another member.${undo} See docs/operations/repair.md.`,
  );
}

/** @throws StorageError */
export async function writeRepairMarker(disk: Disk, directories: MarkerLocation, marker: RepairMarker): Promise<void> {
  const json = Buffer.from(JSON.stringify(marker)).toString("latin1");
  await writeFileAtomically(disk, repairMarkerPath(directories), `${json}\n${checksumOf(json)}\n`);
}

/** @throws StorageError */
export async function removeRepairMarker(disk: Disk, directories: MarkerLocation): Promise<void> {
  const path = repairMarkerPath(directories);
  try {
    await disk.unlink(path);
    await disk.syncDirectory(directories.snapshots);
  } catch (error) {
    throw storageErrorFrom(error, path, "removing the repair marker");
  }
}

function checksumOf(bytes: string): string {
  return adler32(Buffer.from(bytes, "latin1")).toString(16);
}
