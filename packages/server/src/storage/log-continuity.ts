import { makeZxid, type Zxid, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import type { LogGap } from "./damaged-data-error.ts";
import { readEpochs } from "./epoch-files.ts";
import { listSnapshots } from "./file-names.ts";
import { type EpochStart, readWatermark, type VersionDirectories, type Watermark } from "./watermark-file.ts";

/** Whether one transaction directly follows another. */
export type Succession =
  | { readonly kind: "continuous" }
  /** An epoch starts, and there is no evidence that the previous epoch is complete. Only a digest can verify it. */
  | { readonly kind: "unproven" }
  /** The zxid does not increase. */
  | { readonly kind: "out of order" }
  | { readonly kind: "gap"; readonly gap: LogGap };

/** What is known about a log apart from its records. */
export interface ContinuityEvidence {
  /** The zxids in the names of the snapshot files, intact or not. */
  readonly snapshots?: readonly Zxid[];
  readonly watermark?: Watermark | null;
  /**
   * True if Apache has joined a leader with this directory since the watermark file was written.
   * It may then have truncated the log.
   */
  readonly hasForeignEpoch?: boolean;
}

const CONTINUOUS: Succession = { kind: "continuous" };
const UNPROVEN: Succession = { kind: "unproven" };
const OUT_OF_ORDER: Succession = { kind: "out of order" };

/**
 * The one definition of log continuity, for recovery, DIFF sync, backups and the tools.
 *
 * Within an epoch, a transaction follows the zxid before it. The first transaction of an epoch follows the last one of
 * the previous epoch, which its zxid does not reveal. The evidence for it is, strongest first:
 *
 * 1. the watermark file, which records each SNAP sync and what the first transaction of each epoch followed;
 * 2. a snapshot name, or the watermark itself, between the two transactions: the history passed through a zxid that the
 *    log does not have.
 *
 * Without evidence the boundary is `unproven`. A gap is healthy if a snapshot covers it, but it can never be replayed.
 *
 * @example
 * const continuity = await LogContinuity.read(disk, directories);
 * const step = continuity.between(previous, zxid);
 * const isDamage = step.kind === "gap" && continuity.coveringSnapshot(step.gap) === null;
 */
export class LogContinuity {
  readonly watermark: Watermark | null;
  readonly hasForeignEpoch: boolean;
  /**
   * The zxids at which a snapshot replaced the state, as recorded in the watermark file. Obsolete entries are left out.
   */
  readonly replacedAt: readonly Zxid[];
  /** The zxids of the snapshot files, oldest first. */
  readonly #snapshots: readonly Zxid[];
  readonly #epochStarts: ReadonlyMap<Zxid, EpochStart>;

  /**
   * Collects the evidence of a data directory, and changes nothing. On a running server, call it before reading the log.
   * @throws StorageError on an I/O error
   */
  static async read(disk: Disk, directories: VersionDirectories): Promise<LogContinuity> {
    const { watermark } = await readWatermark(disk, directories);
    const snapshots = (await listSnapshots(disk, directories.snapshots)).map(({ zxid }) => zxid);
    if (watermark === null) return new LogContinuity({ snapshots });
    const storedEpochs = await readEpochs(disk, directories.snapshots);
    const hasForeignEpoch = (["acceptedEpoch", "currentEpoch"] as const).some(
      (name) => storedEpochs[name] > Math.max(watermark[name], watermark.intendedEpochs?.[name] ?? 0),
    );
    return new LogContinuity({ snapshots, watermark, hasForeignEpoch });
  }

  constructor({ snapshots = [], watermark = null, hasForeignEpoch = false }: ContinuityEvidence = {}) {
    this.watermark = watermark;
    this.hasForeignEpoch = hasForeignEpoch;
    this.#snapshots = snapshots.toSorted((a, b) => a - b);
    // Apache may have deleted a received snapshot when it truncated the log.
    this.replacedAt = (watermark?.replacedAt ?? []).filter((zxid) => !hasForeignEpoch || snapshots.includes(zxid));
    this.#epochStarts = new Map(watermark?.epochStarts.map((start) => [start[0], start]));
  }

  /** Whether applying `next` to the state at `last` gives the state at `next`. */
  between(last: Zxid, next: Zxid): Succession {
    if (next <= last) return OUT_OF_ORDER;
    if (next === last + 1 && !this.replacedAt.includes(next)) return CONTINUOUS;
    const expected = expectedSuccessor(last, next);
    if (next > expected) {
      return gap(last, next - 1, `transactions 0x${zxidHex(expected)} to 0x${zxidHex(next - 1)} are missing`);
    }
    const replaced = this.replacedAt.findLast((zxid) => zxid > last && zxid <= next);
    if (replaced !== undefined) return gap(last, replaced, snapshotReason(last, replaced));
    const [, previous, isAssumed] = this.#epochStarts.get(next) ?? [];
    if (previous === last && isAssumed !== true) return CONTINUOUS;
    if (previous !== undefined && previous > last) return gap(last, previous, missingReason(last, previous));
    const snapshot = this.#snapshots.findLast((zxid) => zxid > last && zxid < next);
    if (snapshot !== undefined) return gap(last, snapshot, snapshotReason(last, snapshot));
    const durable = this.hasForeignEpoch ? -1 : (this.watermark?.zxid ?? -1);
    if (durable > last && durable < next) return gap(last, durable, missingReason(last, durable));
    return UNPROVEN;
  }

  /**
   * The gap after the last record of a log, as after a SNAP sync that no write has followed yet.
   * @param through the history after this zxid is ignored
   * @returns null if no snapshot is, or was, ahead of the log
   */
  gapAtEnd(last: Zxid, through: Zxid = Number.POSITIVE_INFINITY): LogGap | null {
    const ahead = [...this.#snapshots, ...this.replacedAt].filter((zxid) => zxid > last && zxid <= through);
    if (ahead.length === 0) return null;
    const newest = ahead.reduce((a, b) => Math.max(a, b));
    return { after: last, through: newest, reason: snapshotReason(last, newest) };
  }

  /** The zxid of the oldest snapshot file that covers a gap, or null if the transactions are lost. */
  coveringSnapshot({ through }: LogGap): Zxid | null {
    return this.#snapshots.find((zxid) => zxid >= through) ?? null;
  }

  /**
   * Checks the end of a log against the watermark.
   * @returns the zxid that was durable, if neither the log nor a snapshot file reaches it. Null also if the watermark is
   * stale because another program has truncated the log.
   */
  durableBeyond({ zxid, timeMs, isIntact }: LogEnd): Zxid | null {
    const { watermark } = this;
    if (watermark === null || zxid >= watermark.zxid) return null;
    if (this.#snapshots.some((snapshot) => snapshot >= watermark.zxid)) return null;
    const hasForeignWriter = this.hasForeignEpoch || timeMs > watermark.latestTimeMs;
    return hasForeignWriter && isIntact ? null : watermark.zxid;
  }
}

/** Where the readable part of a log ends. */
export interface LogEnd {
  /** The last zxid in the log, or in the snapshot that the log continues. */
  readonly zxid: Zxid;
  /** The timestamp of that transaction; 0 if it is not in the log. */
  readonly timeMs: number;
  /** False if unreadable bytes follow it in its file. A truncation leaves none. */
  readonly isIntact: boolean;
}

/** The only zxid in the epoch of `next` that can follow `last`: an epoch starts with counter 1. */
export function expectedSuccessor(last: Zxid, next: Zxid): Zxid {
  return zxidEpoch(next) > zxidEpoch(last) ? makeZxid(zxidEpoch(next), 1) : last + 1;
}

function gap(after: Zxid, through: Zxid, reason: string): Succession {
  return { kind: "gap", gap: { after, through, reason } };
}

function missingReason(last: Zxid, through: Zxid): string {
  return `the transactions after 0x${zxidHex(Math.max(last, 0))} up to 0x${zxidHex(through)} are missing`;
}

function snapshotReason(last: Zxid, snapshot: Zxid): string {
  return `the server continued from a snapshot (as after a SNAP sync), so ${missingReason(last, snapshot)}`;
}
