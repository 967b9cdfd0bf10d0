import type { Disk } from "@vivarium/core/runtime";
import { measurePreservedFiles } from "@vivarium/server/internal/storage";
import { bytesText, type Finding, plural } from "./finding.ts";

export interface DirectoryInfo {
  readonly directory: string;
  /** Logs and snapshots. */
  readonly files: readonly { readonly sizeBytes: number; readonly modifiedMs: number }[];
  readonly snapshotCount: number;
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Whether autopurge is enabled. Undefined if no configuration file was given. */
  readonly isPurged: boolean | undefined;
  readonly nowMs: number;
  /** The result of {@link describePreservedFiles}. */
  readonly preserved?: readonly string[];
}

/** Describes the files that a digest alarm has preserved from these version-2 directories, which no purge deletes. */
export async function describePreservedFiles(disk: Disk, directories: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  for (const directory of new Set(directories)) {
    const preserved = await measurePreservedFiles(disk, directory);
    if (preserved === null) continue;
    lines.push(
      `${preserved.directory} holds ${plural(preserved.count, "file")} (${bytesText(preserved.sizeBytes)}) that a digest alarm has preserved. They may be the only good copy, so move them to another disk if you need the space. See docs/operations/repair.md#digest-mismatches.`,
    );
  }
  return lines;
}

const DAY_MS = 24 * 3600 * 1000;
const HOUR_MS = 3600 * 1000;
/** Free space below both of these limits is reported, regardless of the write rate. */
const MIN_FREE_RATIO = 0.1;
const MIN_FREE_BYTES = 10 * 1024 ** 3;
/** The period over which the write rate is measured. */
const RATE_WINDOW_MS = 7 * DAY_MS;
/** A disk that will be full within this time is reported. */
const SOON_MS = 30 * DAY_MS;
/** This many snapshots suggest that purging is off: autopurge.snapRetainCount defaults to 3. */
const MANY_SNAPSHOTS = 20;

/** Reports a disk that is filling up, with an estimate of when it will be full, and snapshots that are not purged. */
export function diskFindings(info: DirectoryInfo): Finding[] {
  const { directory, freeBytes, totalBytes, snapshotCount, isPurged, nowMs, preserved = [] } = info;
  const findings: Finding[] = [];
  const fullAt = isPurged === true ? undefined : fullAtMs(info);
  const isSoon = fullAt !== undefined && fullAt - nowMs < SOON_MS;
  const space = `${bytesText(freeBytes)} of ${bytesText(totalBytes)} are free.`;
  if (isSoon || freeBytes < Math.min(MIN_FREE_BYTES, MIN_FREE_RATIO * totalBytes)) {
    const date = !isSoon ? undefined : new Date(fullAt).toISOString().slice(0, 16).replace("T", " ");
    findings.push({
      kind: "disk-full",
      severity: fullAt !== undefined && fullAt - nowMs < DAY_MS ? "error" : "warning",
      where: directory,
      cause:
        date === undefined
          ? "The disk is nearly full. The server exits when it runs out of space."
          : `At the current rate, the disk will be full on ${date} UTC. The server exits when it runs out of space.`,
      evidence: [
        space,
        ...(fullAt === undefined ? [] : [`${bytesText(rateOf(info) * DAY_MS)} are written per day.`]),
        ...preserved,
      ],
      remedy:
        "Set autopurge.purgeInterval=1 if purging is off, delete files that do not belong to ZooKeeper, or use a larger disk.",
    });
  }
  if (isPurged === undefined && snapshotCount >= MANY_SNAPSHOTS) {
    findings.push({
      kind: "autopurge-disabled",
      severity: "warning",
      where: directory,
      cause: "Old snapshots and logs do not appear to be purged.",
      evidence: [`There are ${plural(snapshotCount, "snapshot")}.`],
      remedy: "Set autopurge.purgeInterval=1 in zoo.cfg, and restart the server.",
    });
  }
  return findings;
}

/** Estimates when the disk will be full. Undefined if there are too few recent files. */
function fullAtMs(info: DirectoryInfo): number | undefined {
  const rate = rateOf(info);
  return rate === 0 ? undefined : info.nowMs + info.freeBytes / rate;
}

/** The write rate in bytes per millisecond, estimated from the recently modified files. */
function rateOf({ files, nowMs }: DirectoryInfo): number {
  const recent = files.filter(({ modifiedMs }) => nowMs - modifiedMs < RATE_WINDOW_MS);
  const sinceMs = nowMs - Math.min(...recent.map(({ modifiedMs }) => modifiedMs));
  if (recent.length < 2 || sinceMs < HOUR_MS) return 0;
  return recent.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / sinceMs;
}
