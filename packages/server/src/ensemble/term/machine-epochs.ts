/**
 * Code shared by leader and learner terms: the initial options of their state machines, and the persistence of epochs.
 */

import { type ClusterId, ownCapabilities } from "@vivarium/core/protocol";
import { aliasOf } from "../../zab/index.ts";
import type { PeerContext } from "./term.ts";
import type { TermWork } from "./term-work.ts";

/** Returns the state machine options for a new term: this server's ID, epochs, last zxid and timeouts. */
export function machineOptions({ membership, config, database, committedLog, ...peer }: PeerContext) {
  const { repair } = peer;
  const { acceptedEpoch, currentEpoch } =
    repair === null
      ? database.storage.epochs
      : { acceptedEpoch: repair.minLeaderEpoch, currentEpoch: repair.minLeaderEpoch };
  return {
    id: repair === null ? membership.id : aliasOf(membership.id),
    capabilities: ownCapabilities(config.extensionsEnabled),
    tickTimeMs: config.tickTimeMs,
    initLimit: peer.initLimit,
    syncLimit: peer.syncLimit,
    syncMinBytesPerSecond: config.syncMinBytesPerSecond,
    snapshotBytes: () => database.tree.snapshotBytes,
    leaderDetector: config.leaderDetector,
    learnerDetector: config.learnerDetector,
    acceptedEpoch,
    currentEpoch,
    lastZxid: committedLog.last,
    committedLog,
    rules: peer.rules,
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

export interface StoreEpochOptions {
  readonly peer: PeerContext;
  readonly work: TermWork;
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
 * that epoch's membership.
 */
export function storeEpoch({ type, epoch }: EpochToStore, options: StoreEpochOptions): void {
  const { peer, work, clusterId, sessionSecret, done } = options;
  const { epochs } = peer.database.storage;
  const isAccepted = type === "storeAcceptedEpoch";
  // A member under repair may copy from a leader whose epoch is below its acceptedEpoch. It changes currentEpoch only
  // when the repair finishes.
  const isRepair = peer.repair !== null;
  const idStored = isAccepted || clusterId === null ? null : peer.identity.storeClusterId(clusterId, epoch);
  const secretStored = isAccepted ? null : peer.sessionSecret.adopt(sessionSecret, epoch);
  const prepared = (): Promise<unknown> =>
    secretStored === null
      ? peer.membershipApplier.stored()
      : Promise.all([peer.membershipApplier.stored(), secretStored]);
  const stored = isAccepted
    ? epochs.setAcceptedEpoch(isRepair ? Math.max(epoch, epochs.acceptedEpoch) : epoch)
    : prepared().then(() => (isRepair ? undefined : epochs.setCurrentEpoch(epoch)));
  work.track(Promise.all([stored, idStored]), {
    done: () => done({ type: isAccepted ? "acceptedEpochStored" : "currentEpochStored", epoch }),
    failed: (error) => peer.fail("an epoch file cannot be written", error),
  });
}
