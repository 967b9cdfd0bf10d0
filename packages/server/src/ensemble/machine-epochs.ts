/** What both machines, the leader's and the learner's, begin with, and the epochs that both have stored. */

import type { ClusterId } from "@vivarium/core/protocol";
import { aliasOf } from "../zab/index.ts";
import type { PeerContext } from "./peer-context.ts";
import type { TermWork } from "./term-work.ts";

/** Where this server stands when a term begins, and how patient it is. */
export function machineOptions({ membership, config, database, committedLog, ...peer }: PeerContext) {
  const { repair } = peer;
  const { acceptedEpoch, currentEpoch } =
    repair === null
      ? database.storage.epochs
      : { acceptedEpoch: repair.minLeaderEpoch, currentEpoch: repair.minLeaderEpoch };
  return {
    id: repair === null ? membership.id : aliasOf(membership.id),
    tickTimeMs: config.tickTimeMs,
    initLimit: peer.initLimit,
    syncLimit: peer.syncLimit,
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
  /** The leader's, stored together with currentEpoch; null under a leader that knows none. */
  readonly clusterId: ClusterId | null;
  /** The leader's, stored before currentEpoch; undefined under a leader that has none. */
  readonly sessionSecret: string | undefined;
  done(stored: StoredEpoch): void;
}

/**
 * Tells the machine when it is done; if it cannot be done, the server ends. Before an epoch is the current one, the
 * membership that its leader goes by is stored: to know the epoch is to know that as well.
 */
export function storeEpoch({ type, epoch }: EpochToStore, options: StoreEpochOptions): void {
  const { peer, work, clusterId, sessionSecret, done } = options;
  const { epochs } = peer.database.storage;
  const isAccepted = type === "storeAcceptedEpoch";
  // A repair may copy from a leader below acceptedEpoch, and changes currentEpoch only when it finishes.
  const isRepair = peer.repair !== null;
  const idStored = isAccepted || clusterId === null ? null : peer.identity.storeClusterId(clusterId, epoch);
  const secretStored = isAccepted ? null : peer.sessionSecret.adopt(sessionSecret, epoch);
  const prepared = (): Promise<unknown> =>
    secretStored === null ? peer.membershipStored() : Promise.all([peer.membershipStored(), secretStored]);
  const stored = isAccepted
    ? epochs.setAcceptedEpoch(isRepair ? Math.max(epoch, epochs.acceptedEpoch) : epoch)
    : prepared().then(() => (isRepair ? undefined : epochs.setCurrentEpoch(epoch)));
  work.do(Promise.all([stored, idStored]), {
    done: () => done({ type: isAccepted ? "acceptedEpochStored" : "currentEpochStored", epoch }),
    failed: (error) => peer.fail("an epoch file cannot be written", error),
  });
}
