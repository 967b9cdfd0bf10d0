/**
 * Code shared by leader and learner terms: the initial options of their state machines, and the persistence of epochs.
 */

import { invariant } from "@vivarium/core/base";
import { type ClusterId, ownCapabilities } from "@vivarium/core/protocol";
import type { TermOptions } from "./term.ts";
import type { TermWork } from "./term-work.ts";

export type MachineSources = Pick<TermOptions, "config" | "settings" | "membership" | "database" | "memberLog">;

/** Returns the state machine options for a new term: this server's ID, epochs, last zxid, timeouts and limits. */
export function machineOptions({ config, settings, membership, database, memberLog }: MachineSources) {
  const { acceptedEpoch, currentEpoch } = database.storage.epochs;
  const committedLog = memberLog.committed;
  return {
    id: membership.id,
    capabilities: ownCapabilities(config),
    tickTimeMs: config.tickTimeMs,
    initLimit: settings.initLimit,
    syncLimit: settings.syncLimit,
    syncMinBytesPerSecond: config.syncMinBytesPerSecond,
    snapshotBytes: () => database.tree.snapshotBytes,
    syncFromDisk: config.snapshotSizeFactor >= 0,
    concurrentSyncs: { snap: config.maxConcurrentSnapSyncs, diff: config.maxConcurrentDiffSyncs },
    membership,
    acceptedEpoch,
    currentEpoch,
    lastZxid: committedLog.last,
    committedLog,
  };
}

export interface EpochToStore {
  readonly type: "storeAcceptedEpoch" | "storeCurrentEpoch";
  readonly epoch: number;
}

export interface StoredEpoch {
  readonly type: "acceptedEpochStored" | "currentEpochStored";
  readonly epoch: number;
}

/** The owners of the files that are written together with an epoch. */
export type EpochFileOwners = Pick<
  TermOptions,
  "database" | "identity" | "sessionSecret" | "membership" | "membershipApplier"
>;

export interface StoreEpochOptions {
  readonly work: TermWork;
  /**
   * A member under repair may copy from a leader whose epoch is below its acceptedEpoch. It changes currentEpoch only
   * when the repair finishes.
   */
  readonly isRepair: boolean;
  /** The leader's cluster ID, stored together with currentEpoch; null if the leader has none. */
  readonly clusterId: ClusterId | null;
  /** The leader's session secret, stored before currentEpoch; undefined if the leader has none. */
  readonly sessionSecret: string | undefined;
  done(stored: StoredEpoch): void;
}

/**
 * Persists acceptedEpoch or currentEpoch and then calls `done`. Shuts the server down if the write fails.
 *
 * Invariant: the leader's membership is durable before currentEpoch, so a server that restarts in an epoch also knows
 * that epoch's membership. See "The fsyncs of a failover" in docs/internals/zab.md.
 */
export function storeEpoch({ type, epoch }: EpochToStore, owners: EpochFileOwners, options: StoreEpochOptions): void {
  const { work, isRepair, clusterId, sessionSecret, done } = options;
  const { database, identity, membershipApplier } = owners;
  const { epochs } = database.storage;
  const isAccepted = type === "storeAcceptedEpoch";
  invariant(isAccepted || epoch <= epochs.acceptedEpoch, "an epoch is accepted before it becomes current");
  const votersStored = database.storage.recordMembership(owners.membership);
  const idStored = isAccepted || clusterId === null ? null : identity.storeClusterId(clusterId, epoch);
  const secretStored = isAccepted ? undefined : owners.sessionSecret.adopt(sessionSecret, epoch);
  const stored = isAccepted
    ? epochs.setAcceptedEpoch(isRepair ? Math.max(epoch, epochs.acceptedEpoch) : epoch)
    : membershipApplier.stored().then(() => (isRepair ? undefined : epochs.setCurrentEpoch(epoch, secretStored)));
  work.trackWrite(Promise.all([stored, secretStored, idStored, votersStored]), "an epoch file cannot be written", () =>
    done({ type: isAccepted ? "acceptedEpochStored" : "currentEpochStored", epoch }),
  );
}
