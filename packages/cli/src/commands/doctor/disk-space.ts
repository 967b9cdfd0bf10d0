/** Whether a disk fills up, and when it is full. */
import { bytesText, type Finding, plural } from "./finding.ts";

export interface DirectoryFacts {
  readonly directory: string;
  /** Logs and snapshots. */
  readonly files: readonly { readonly sizeBytes: number; readonly modifiedMs: number }[];
  readonly snapshotCount: number;
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Undefined when no configuration says. */
  readonly isPurged: boolean | undefined;
  readonly nowMs: number;
}

const DAY_MS = 24 * 3600 * 1000;
const HOUR_MS = 3600 * 1000;
/** With less of both, a look is worth it, whoever fills the disk. */
const LEAST_FREE_SHARE = 0.1;
const LEAST_FREE_BYTES = 10 * 1024 ** 3;
/** Of the time that counts for the rate. */
const LOOKED_BACK_MS = 7 * DAY_MS;
/** How long there is to do something about it. */
const SOON_MS = 30 * DAY_MS;
/** Somebody who purges keeps 3, unless autopurge.snapRetainCount says more. */
const MANY_SNAPSHOTS = 20;

export function diskFindings(facts: DirectoryFacts): Finding[] {
  const { directory, freeBytes, totalBytes, snapshotCount, isPurged, nowMs } = facts;
  const findings: Finding[] = [];
  const fullAt = isPurged === true ? undefined : fullAtMs(facts);
  const isSoon = fullAt !== undefined && fullAt - nowMs < SOON_MS;
  const space = `${bytesText(freeBytes)} of ${bytesText(totalBytes)} are free.`;
  if (isSoon || freeBytes < Math.min(LEAST_FREE_BYTES, LEAST_FREE_SHARE * totalBytes)) {
    const date = !isSoon ? undefined : new Date(fullAt).toISOString().slice(0, 16).replace("T", " ");
    findings.push({
      kind: "disk-full",
      severity: fullAt !== undefined && fullAt - nowMs < DAY_MS ? "error" : "warning",
      where: directory,
      cause:
        date === undefined
          ? "The disk is nearly full. Without space a server ends."
          : `At this rate the disk is full on ${date} UTC. Without space a server ends.`,
      evidence: [
        space,
        ...(fullAt === undefined ? [] : [`${bytesText(rateOf(facts) * DAY_MS)} are written in a day.`]),
      ],
      remedy: "Write autopurge.purgeInterval=1 if it is off, delete what is not ZooKeeper's, or move to a larger disk.",
    });
  }
  if (isPurged === undefined && snapshotCount >= MANY_SNAPSHOTS) {
    findings.push({
      kind: "purge-off",
      severity: "warning",
      where: directory,
      cause: "Old snapshots and logs seem never to be deleted.",
      evidence: [`There are ${plural(snapshotCount, "snapshot")}.`],
      remedy: "Write autopurge.purgeInterval=1 into zoo.cfg, and restart the server.",
    });
  }
  return findings;
}

/** Undefined when there are too few files to tell. */
function fullAtMs(facts: DirectoryFacts): number | undefined {
  const rate = rateOf(facts);
  return rate === 0 ? undefined : facts.nowMs + facts.freeBytes / rate;
}

/** Bytes a millisecond: what was written lately, since the first of these files. */
function rateOf({ files, nowMs }: DirectoryFacts): number {
  const recent = files.filter(({ modifiedMs }) => nowMs - modifiedMs < LOOKED_BACK_MS);
  const sinceMs = nowMs - Math.min(...recent.map(({ modifiedMs }) => modifiedMs));
  if (recent.length < 2 || sinceMs < HOUR_MS) return 0;
  return recent.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / sinceMs;
}
