/**
 * Starts a new history from the state of an old one, for `vivarium recover` and `vivarium restore`.
 *
 *   clusterId ─► acceptedEpoch ─► snapshot at zxid (new epoch, 0) ─► currentEpoch
 *
 * The snapshot is the commit point: it appears atomically, and it alone changes the data. After a crash at any step the
 * command can be run again. currentEpoch comes last, because it would let the old data, or none, win an election.
 */
import { createHash } from "node:crypto";
import { invariant } from "@vivarium/core/base";
import {
  formatClusterId,
  MAX_EPOCH,
  makeZxid,
  OpCode,
  type SnapshotSource,
  type Txn,
  type Zxid,
  zxidEpoch,
} from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import type { EpochFiles } from "./epoch-files.ts";
import type { SnapshotFile } from "./file-names.ts";
import { readSessionSecret, removeRefusal, writeClusterId, writeSessionSecret } from "./identity-files.ts";
import { StorageError } from "./storage-error.ts";
import { removeVoteRestriction } from "./vote-restriction-file.ts";

/**
 * How far a new history raises the epoch by default. It exceeds the number of elections that this server or backup can
 * plausibly have missed.
 */
export const DEFAULT_EPOCH_INCREMENT = 1000;

/** The highest epoch at which a new history may start. It leaves 1,000 epochs for later elections. */
const MAX_FIRST_EPOCH = MAX_EPOCH - 1000;

/** The operator's choices. */
export interface NewHistorySettings {
  /** Added to the highest known epoch; at least 1. Default: {@link DEFAULT_EPOCH_INCREMENT}. */
  readonly epochIncrement?: number | undefined;
  /** Keeps the sessions of the old history and their ephemeral nodes. Default: false. */
  readonly keepSessions?: boolean | undefined;
}

/** The part of the data tree that a new history needs. */
export interface HistoryState {
  lastProcessedZxid: Zxid;
  readonly sessions: ReadonlyMap<bigint, number>;
  apply(txn: Txn): unknown;
  removeOrphanedEphemerals(): void;
  digest(): bigint;
  snapshotSource(): SnapshotSource;
}

export interface NewHistoryOptions extends NewHistorySettings {
  readonly disk: Disk;
  /** The version-2 directory of dataDir, which the caller has locked. */
  readonly directory: string;
  readonly epochs: EpochFiles;
  /**
   * The state to start from. Its sessions are closed in place. Its zxid is unchanged afterwards, so it can be used for
   * several members.
   */
  readonly tree: HistoryState;
  /** The highest epoch that the old history is known to have reached. */
  readonly lastEpoch: number;
  /** Makes the cluster ID unique. Without it, the ID depends only on the zxid and the content of the tree. */
  readonly salt?: Uint8Array;
  /** Writes the snapshot atomically and durably. */
  writeSnapshot(source: SnapshotSource): Promise<SnapshotFile | null>;
}

export interface NewHistory {
  readonly clusterId: string;
  readonly epoch: number;
  /** The last transaction taken over from the old history. */
  readonly baseZxid: Zxid;
  readonly expiredSessions: number;
  readonly snapshotPath: string;
}

/**
 * The epoch in which a new history would start.
 * @param directory named in the error
 * @throws StorageError if it is too close to the largest epoch
 */
export function newHistoryEpoch(directory: string, lastEpoch: number, increment = DEFAULT_EPOCH_INCREMENT): number {
  invariant(Number.isInteger(increment) && increment > 0, "a new history starts in a later epoch");
  const epoch = lastEpoch + increment;
  if (epoch <= MAX_FIRST_EPOCH) return epoch;
  const largest = MAX_FIRST_EPOCH - lastEpoch;
  throw new StorageError(
    directory,
    `a new history would start at epoch ${epoch} (${lastEpoch} + ${increment}), but must start at ${MAX_FIRST_EPOCH} or below to leave epochs for elections before the limit of ${MAX_EPOCH}`,
    largest > 0
      ? `Nothing was changed. Use --epoch-increment ${largest} or less.`
      : "Nothing was changed. If an epoch file is wrong, correct it; otherwise copy the data into a new cluster with export and import.",
  );
}

/**
 * Raises the epoch, renews the cluster ID and expires the old sessions. Existing logs and snapshots are kept.
 * @throws StorageError if the epoch is too high, in which case nothing is written, or if a write fails
 */
export async function startNewHistory(options: NewHistoryOptions): Promise<NewHistory> {
  const { disk, directory, epochs, tree, epochIncrement, keepSessions = false } = options;
  const baseZxid = tree.lastProcessedZxid;
  const epoch = newHistoryEpoch(directory, Math.max(options.lastEpoch, zxidEpoch(baseZxid)), epochIncrement);
  const expiredSessions = keepSessions ? 0 : expireSessions(tree);
  const id = clusterIdOf(tree, options.salt);
  await writeClusterId(disk, directory, { id, isConfirmed: true, origin: { baseZxid, epoch }, epoch });
  const stored = await readSessionSecret(disk, directory);
  // A secret that was in use stays in use, although the epoch jumps.
  if (stored !== null && stored.epoch >= Math.max(epochs.currentEpoch, zxidEpoch(baseZxid))) {
    await writeSessionSecret(disk, directory, { secret: stored.secret, epoch });
  }
  await epochs.setAcceptedEpoch(epoch);
  tree.lastProcessedZxid = makeZxid(epoch, 0);
  const snapshot = await options.writeSnapshot(tree.snapshotSource()).finally(() => {
    tree.lastProcessedZxid = baseZxid;
  });
  invariant(snapshot !== null, "the first snapshot of a history is not abandoned");
  await epochs.setCurrentEpoch(epoch);
  await removeRefusal(disk, directory);
  await removeVoteRestriction(disk, directory);
  return { clusterId: id, epoch, baseZxid, expiredSessions, snapshotPath: snapshot.path };
}

/**
 * Closes all sessions and returns their number. It uses the tree's own zxid, so that the result is the same for every
 * member, whatever epoch follows.
 */
function expireSessions(tree: HistoryState): number {
  const sessionIds = [...tree.sessions.keys()];
  const type = OpCode.closeSession;
  for (const clientId of sessionIds) {
    const header = { clientId, cxid: 0, zxid: tree.lastProcessedZxid, time: 0, type };
    tree.apply({ header, body: { type, paths2Delete: [] }, digest: null });
  }
  tree.removeOrphanedEphemerals();
  return sessionIds.length;
}

/** Derives a cluster ID from the zxid, the digest and the sessions of a tree. */
export function clusterIdOf(tree: HistoryState, salt: Uint8Array = new Uint8Array(0)): string {
  const content = [tree.lastProcessedZxid, tree.digest(), ...[...tree.sessions.keys()].sort()].join(" ");
  return formatClusterId(createHash("sha256").update(salt).update(content).digest());
}
