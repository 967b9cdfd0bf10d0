/** Options, inputs and outputs of the Learner state machine (a follower or an observer). */
import type { ClusterId, Id, QuorumExtension, QuorumPacket, Refusal, Role, Zxid } from "@vivarium/core/protocol";
import type { CommittedLog } from "./committed-log.ts";

export interface LearnerOptions {
  readonly id: number;
  /** The `Capability` bits that this server announces. Default: all of this version. */
  readonly capabilities?: number;
  readonly role: Role;
  /** Version of the committed membership. */
  readonly configVersion: number;
  readonly tickTimeMs: number;
  /** The timeout for packets from the leader until the learner has acknowledged NEWLEADER, in ticks. */
  readonly initLimit: number;
  /** The setting of that name. Default: 64 KiB. */
  readonly syncMinBytesPerSecond?: number;
  /** The timeout for packets from the leader after the learner has acknowledged NEWLEADER, in ticks. */
  readonly syncLimit: number;
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last logged zxid. The whole log must be durable and applied to the tree. */
  readonly lastZxid: Zxid;
  readonly committedLog: CommittedLog;
  /** The highest epoch that a leader may propose. Default: any valid one. */
  readonly maxEpoch?: number;
  /** The confirmed cluster ID of the elected leader, if it is known. A leader with another ID is the wrong server. */
  readonly electedCluster?: ClusterId | undefined;
  /** Whether the driver handles `verifyLeader`. Default: the learner follows any leader without verification. */
  readonly verifiesLeader?: boolean;
  /**
   * The epoch of a leader whose TRUNC this server could not carry out. In that epoch, ACKEPOCH claims no history, which
   * makes any leader send a snapshot. That leader has seen the real history already, and every other leader still does.
   */
  readonly snapshotEpoch?: number | undefined;
}

/**
 * What a syncing learner is doing: receiving the sync, writing it to disk, or processing the transactions that the
 * leader committed in the meantime.
 */
export type SyncStage = "receiving" | "storing" | "catching up";

export type LearnerInput =
  /** The connection to the leader is open. */
  | {
      readonly type: "start";
      /** The fields of Vivarium's protocol extension to add to FOLLOWERINFO or OBSERVERINFO. */
      readonly fields?: Omit<QuorumExtension, "capabilities">;
      /** Caps the acceptedEpoch in that packet, so that a non-voting member does not raise the leader's epoch. */
      readonly maxReportedEpoch?: number;
    }
  /** Response to `verifyLeader`: this server may follow the leader. */
  | { readonly type: "leaderVerified" }
  | { readonly type: "packet"; readonly packet: QuorumPacket }
  /** Consecutive PROPOSAL packets or consecutive INFORM packets, as one input. */
  | { readonly type: "packets"; readonly packets: readonly QuorumPacket[] }
  /** Part of a packet has arrived. This counts as a heartbeat, because a large packet can delay the PINGs behind it. */
  | { readonly type: "alive" }
  /** The number of bytes received since the last such input, which may be 0. Send it periodically until `serve`. */
  | { readonly type: "syncProgress"; readonly bytes: number }
  /** Response to `yield`. */
  | { readonly type: "continued" }
  | { readonly type: "disconnected" }
  /** Ends the term, because waiting for this leader is futile. */
  | { readonly type: "abandon"; readonly reason: string }
  | { readonly type: "acceptedEpochStored"; readonly epoch: number }
  | { readonly type: "currentEpochStored"; readonly epoch: number }
  /** The tree was reloaded from disk, where the log now ends with `zxid`. */
  | { readonly type: "truncated"; readonly zxid: Zxid }
  /** The tree was replaced by the snapshot from the leader, in memory only. */
  | { readonly type: "snapshotReceived" }
  /** Response to `storeSnapshot`. */
  | { readonly type: "snapshotStored"; readonly zxid: Zxid }
  /** The log is durable up to `zxid`. */
  | { readonly type: "flushed"; readonly zxid: Zxid }
  /**
   * A client's write to forward to the leader: the request header and record, and the client's identities. `zxid` is
   * that of the packet; default -1.
   */
  | {
      readonly type: "request";
      readonly data: Uint8Array;
      readonly authinfo: readonly Id[];
      readonly zxid?: Zxid | undefined;
    }
  /** A client's sync request. `id` is returned in `synced`. */
  | { readonly type: "sync"; readonly id: number; readonly data: Uint8Array; readonly authinfo: readonly Id[] }
  | { readonly type: "revalidate"; readonly sessionId: bigint; readonly timeOut: number }
  /** Response to `drain`. */
  | { readonly type: "drained" }
  /** `deadlineMs` has been reached. */
  | { readonly type: "tick" };

/**
 * A transaction to apply to the tree. A reconfiguration takes effect at this point, and `designatedLeader` names its
 * leader.
 */
export interface CommittedEntry {
  readonly type: "commit";
  readonly zxid: Zxid;
  readonly entry: Uint8Array;
  readonly designatedLeader?: number;
}

export type LearnerOutput =
  /** Write the epoch atomically and durably, then report `acceptedEpochStored`. A failure must stop the process. */
  | { readonly type: "storeAcceptedEpoch"; readonly epoch: number }
  | { readonly type: "storeCurrentEpoch"; readonly epoch: number }
  | { readonly type: "send"; readonly packet: QuorumPacket }
  /**
   * Durably remove everything after `zxid` from the log and the snapshots, reload the tree, then report `truncated`.
   */
  | { readonly type: "truncate"; readonly zxid: Zxid }
  /** A snapshot follows on the connection. Replace the tree with it, then report `snapshotReceived`. */
  | { readonly type: "receiveSnapshot"; readonly zxid: Zxid }
  /**
   * The tree is at `zxid` and no longer matches the log. Remove everything after `zxid` from the log and the snapshots,
   * write the tree as a snapshot (fsync and rename), then report `snapshotStored`. There may be a gap between the old
   * log and the snapshot, so `readLog` must never return entries from before the snapshot.
   */
  | { readonly type: "storeSnapshot"; readonly zxid: Zxid }
  /** Append the entry to the log, and report `flushed` once it is durable. */
  | { readonly type: "append"; readonly zxid: Zxid; readonly entry: Uint8Array }
  | CommittedEntry
  /** The leader's membership, as sent in NEWLEADER. */
  | { readonly type: "membership"; readonly text: string }
  /** This server's data does not belong to the ensemble, and an operator must intervene. `stepDown` follows. */
  | { readonly type: "refused"; readonly currentEpoch: number; readonly lastZxid: Zxid; readonly refusal?: Refusal }
  /** This server does not follow this leader, and should not vote for it again. `stepDown` follows. */
  | { readonly type: "declined"; readonly reason: string }
  /** Compare `leaderExtension` with this server's history, then report `leaderVerified` or end the term. */
  | { readonly type: "verifyLeader" }
  /** The leader has confirmed the cluster ID: store it. */
  | { readonly type: "clusterIdConfirmed"; readonly clusterId: ClusterId }
  /** More packets are queued than one step processes. Report `continued` in the next event-loop turn. */
  | { readonly type: "yield" }
  /** The leader has sent UPTODATE: start serving clients. */
  | { readonly type: "serve"; readonly epoch: number }
  /** Send PING back with this zxid and the sessions touched since the last one. */
  | { readonly type: "answerPing"; readonly zxid: Zxid }
  /** `zxid` is the transaction that the client's reads must follow, or -1. */
  | { readonly type: "revalidated"; readonly sessionId: bigint; readonly valid: boolean; readonly zxid: Zxid }
  /** The leader is about to hand over. Take no writes for `forMs`, and report `drained` once all requests are answered. */
  | { readonly type: "drain"; readonly forMs: number }
  | { readonly type: "synced"; readonly id: number }
  /**
   * The term has ended, and no more outputs follow. Close the connection to the leader, flush the log, replay its
   * tail into the tree and the committed log, and start an election. With `reload`, the tree is invalid: clear it and
   * recover from disk. With `successor`, follow that server without an election. `hasTimedOut` means that the leader was
   * silent for syncLimit.
   */
  | {
      readonly type: "stepDown";
      readonly reason: string;
      readonly reload: boolean;
      readonly successor?: number;
      readonly hasTimedOut?: true;
    };
