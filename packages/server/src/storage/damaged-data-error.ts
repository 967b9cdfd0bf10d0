import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import { StorageError } from "./storage-error.ts";

/** The kinds of damage to stored data. */
export const Damage = {
  /** A checksum does not match, or a file is truncated or malformed. */
  corrupt: "corrupt",
  /** A snapshot, a log file or the end of the log is gone. */
  missing: "missing",
  /** Transactions are missing from the middle of the log. */
  gap: "gap",
  /** An epoch file is invalid, or contradicts the log or the other epoch file. */
  epoch: "epoch",
} as const;
export type Damage = (typeof Damage)[keyof typeof Damage];

/** The advice for damaged data. It never destroys the files, which may be the only copy of some writes. */
export const DAMAGE_ADVICE =
  "Keep these files: they may hold the only copy of some writes. In an ensemble with a healthy quorum, run `vivarium repair` on this member; otherwise restore a backup into a new directory.";

/** The advice for data that ends too early. A late mount and a deliberate rollback look the same, so the harmless cause comes first. */
export const ROLLBACK_ADVICE =
  "First check that the volumes of dataDir and dataLogDir are mounted, and restart the server. If you replaced or deleted files on purpose (in an ensemble: on all members), stop every server and run `vivarium repair zoo.cfg --accept-data` on each.";

/**
 * The files could be read, but their content is damaged or incomplete. Any other {@link StorageError} is a problem of
 * I/O, permissions or configuration, and does not imply damage.
 *
 * Its `name` is also "StorageError", so use `instanceof` to distinguish the two.
 */
export class DamagedDataError extends StorageError {
  readonly damage: Damage;
  /** The message without the file and the advice. */
  readonly problem: string;

  constructor(damage: Damage, file: string, problem: string, advice = DAMAGE_ADVICE) {
    super(file, problem, advice);
    this.damage = damage;
    this.problem = problem;
  }
}

const COVERED_GAP_ADVICE = `If that snapshot is intact, nothing is lost: use a point at or after it. If it is damaged: ${DAMAGE_ADVICE}`;

/** A range of the history that the log does not have. */
export interface LogGap {
  /** The last transaction before the gap. */
  readonly after: Zxid;
  /** The last zxid that is known to be absent. A snapshot at or after it covers the gap. */
  readonly through: Zxid;
  /** The evidence for the gap, as a sentence without a full stop. */
  readonly reason: string;
}

/**
 * A reader of the log reached a gap. For a reader that can start again from `coveredBy`, this is not damage: a SNAP sync
 * leaves such a gap in a healthy member.
 */
export class LogGapError extends DamagedDataError {
  readonly gap: LogGap;
  /** The zxid of the oldest snapshot file that covers the gap (by its name; it is not read), or null if none does. */
  readonly coveredBy: Zxid | null;

  constructor(file: string, gap: LogGap, coveredBy: Zxid | null) {
    const cover = coveredBy === null ? "" : `; only a snapshot at 0x${zxidHex(coveredBy)} or later has them`;
    super(Damage.gap, file, `${gap.reason}${cover}`, coveredBy === null ? DAMAGE_ADVICE : COVERED_GAP_ADVICE);
    this.gap = gap;
    this.coveredBy = coveredBy;
  }
}
