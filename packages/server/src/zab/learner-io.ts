/** What goes into a follower or an observer and what comes out of it, as data. */
import type { DetectorChoice } from "@vivarium/core/failure-detector";
import type { ClusterId, Id, QuorumExtension, QuorumPacket, Refusal, Role, Zxid } from "@vivarium/core/protocol";
import type { CommittedLog } from "./committed-log.ts";
import type { Rules } from "./rules.ts";

export interface LearnerOptions {
  readonly id: number;
  readonly role: Role;
  /** Version of the committed membership. */
  readonly configVersion: number;
  readonly tickTimeMs: number;
  /** In ticks: silence of the leader until NEWLEADER is acknowledged. */
  readonly initLimit: number;
  /** In ticks: silence of the leader after that. */
  readonly syncLimit: number;
  /** May give up the leader before syncLimit, once clients are served. */
  readonly leaderDetector?: DetectorChoice | undefined;
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last zxid in the log, all of which is on disk and in the tree. */
  readonly lastZxid: Zxid;
  readonly committedLog: CommittedLog;
  /** The highest epoch that a leader may propose. Default: any valid one. */
  readonly maxEpoch?: number;
  /** Whether the driver answers `verifyLeader`. Default: every leader is followed without it. */
  readonly verifiesLeader?: boolean;
  readonly rules?: Rules;
}

export type LearnerInput =
  /** The connection to the leader is open. */
  | {
      readonly type: "start";
      /** Added to FOLLOWERINFO or OBSERVERINFO. */
      readonly fields?: Omit<QuorumExtension, "capabilities">;
      /** Caps the accepted epoch told there, so that a member that does not vote raises no leader's epoch. */
      readonly maxToldEpoch?: number;
    }
  /** Answer to `verifyLeader`: this server may follow. */
  | { readonly type: "leaderVerified" }
  | { readonly type: "packet"; readonly packet: QuorumPacket }
  /** Part of a packet has arrived, which may be so large that others wait long behind it. */
  | { readonly type: "alive" }
  | { readonly type: "disconnected" }
  | { readonly type: "acceptedEpochStored"; readonly epoch: number }
  | { readonly type: "currentEpochStored"; readonly epoch: number }
  /** The tree was reloaded from disk, where the log now ends with `zxid`. */
  | { readonly type: "truncated"; readonly zxid: Zxid }
  /** The tree was replaced by the snapshot from the leader, in memory only. */
  | { readonly type: "snapshotReceived" }
  /** Answer to `storeSnapshot`. */
  | { readonly type: "snapshotStored"; readonly zxid: Zxid }
  /** All that was appended up to `zxid` is on disk. */
  | { readonly type: "flushed"; readonly zxid: Zxid }
  /** A write of one of our clients: header and record, and who the client is. */
  | { readonly type: "request"; readonly data: Uint8Array; readonly authinfo: readonly Id[] }
  /** A sync of one of our clients; `id` comes back with `synced`. */
  | { readonly type: "sync"; readonly id: number; readonly data: Uint8Array; readonly authinfo: readonly Id[] }
  | { readonly type: "revalidate"; readonly sessionId: bigint; readonly timeOut: number }
  /** `deadlineMs` has come. */
  | { readonly type: "tick" };

/** Apply it to the tree. A change of the membership is in force then, and tells who leads from now on. */
export interface CommittedEntry {
  readonly type: "commit";
  readonly zxid: Zxid;
  readonly entry: Uint8Array;
  readonly designatedLeader?: number;
}

export type LearnerOutput =
  /** Atomically and synced; then `acceptedEpochStored`. A failure ends the process. */
  | { readonly type: "storeAcceptedEpoch"; readonly epoch: number }
  | { readonly type: "storeCurrentEpoch"; readonly epoch: number }
  | { readonly type: "send"; readonly packet: QuorumPacket }
  /** Cut the log (and snapshots) to what is not after `zxid`, synced; reload the tree; then `truncated`. */
  | { readonly type: "truncate"; readonly zxid: Zxid }
  /** A snapshot follows on the connection: load it in place of the tree; then `snapshotReceived`. */
  | { readonly type: "receiveSnapshot"; readonly zxid: Zxid }
  /**
   * The tree stands at `zxid` and the log does not belong to it any more. Cut the log (and snapshots) to what is not
   * after `zxid`, then write the tree as a snapshot, synced and renamed; then `snapshotStored`. There may be a hole
   * between that log and the snapshot: `readLog` must never hand out anything from before it.
   */
  | { readonly type: "storeSnapshot"; readonly zxid: Zxid }
  /** Log it. `flushed` follows some time. */
  | { readonly type: "append"; readonly zxid: Zxid; readonly entry: Uint8Array }
  | CommittedEntry
  /** The leader's membership: text of NEWLEADER. */
  | { readonly type: "membership"; readonly text: string }
  /** Our data is not the ensemble's: somebody must look at it, and soon. `stepDown` follows. */
  | { readonly type: "refused"; readonly currentEpoch: number; readonly lastZxid: Zxid; readonly refusal?: Refusal }
  /** This server does not follow this leader, and should not vote for it again. `stepDown` follows. */
  | { readonly type: "declined"; readonly reason: string }
  /** Compare `leaderExtension` with this server's history; then `leaderVerified`, or end the term. */
  | { readonly type: "verifyLeader" }
  /** The leader has confirmed the cluster ID: store it. */
  | { readonly type: "clusterIdConfirmed"; readonly clusterId: ClusterId }
  /** In step with an established leader: serve clients. */
  | { readonly type: "serve"; readonly epoch: number }
  /** Send PING back with this zxid and the sessions touched since the last one. */
  | { readonly type: "answerPing"; readonly zxid: Zxid }
  | { readonly type: "revalidated"; readonly sessionId: bigint; readonly valid: boolean }
  | { readonly type: "synced"; readonly id: number }
  /**
   * The role is over; nothing follows. Close the connection and all clients, drain the log, replay its tail into the
   * tree and the committed log, look again. With `reload` the tree is worth nothing: clear it and recover from disk.
   */
  | { readonly type: "stepDown"; readonly reason: string; readonly reload: boolean };
