/** Options, inputs and outputs of the Leader state machine. */
import type { ClusterId, Zxid } from "@vivarium/core/protocol";
import type { LeaderIdentity } from "./cluster-id-agreement.ts";
import type { LogEntry } from "./committed-log.ts";
import type { History } from "./foreign-history.ts";
import type { Link, LinkInput, LinkOptions, LinkOutput } from "./link-io.ts";
import type { MembershipChanged } from "./membership.ts";
import type { NamedLeader } from "./reconfiguration.ts";

export interface LeaderOptions extends LinkOptions {
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last logged zxid. The whole log must be durable and applied to the tree. */
  readonly lastZxid: Zxid;
  /** The history that a voter last reported in an election, or undefined. Default: no histories are known. */
  readonly historyOf?: (serverId: number) => History | undefined;
  /**
   * This server's cluster ID, and a random ID to use if the cluster has none. Default: this leader proposes no cluster
   * ID.
   */
  readonly identity?: LeaderIdentity;
  /** The setting `maxEpochJump`. */
  readonly maxEpochJump?: number;
  /** Returns the longest time for the drain of a leadership transfer. Default: 0, for no drain. */
  readonly drainTimeoutMs?: () => number;
  /** The `timeoutMs` of the leadership transfer after a stall of the disk. Default: 0, for none. */
  readonly transferTimeoutMs?: number;
  /** Whether a voter has announced that it is about to stop. Default: none has. */
  readonly isStopping?: (serverId: number) => boolean;
  /** The zxid counter before the first proposal. Tests set it to reach the counter's limit. Default 0. */
  readonly initialCounter?: number;
}

export type LeaderInput =
  | LinkInput
  | { readonly type: "start" }
  | { readonly type: "acceptedEpochStored"; readonly epoch: number }
  | { readonly type: "currentEpochStored"; readonly epoch: number }
  /** Proposes prepared transactions. Valid only after `activate`. Their zxids count up from `leader.nextZxid`. */
  | {
      readonly type: "propose";
      readonly proposals: LogEntry[];
      /** If they include a reconfiguration: the server that should lead once it is committed. */
      readonly successor?: NamedLeader | undefined;
    }
  /** The log is durable up to `zxid`. */
  | { readonly type: "flushed"; readonly zxid: Zxid }
  /**
   * The tree has applied all transactions up to `zxid`. Report this before any other input, or SNAP will carry an
   * outdated zxid.
   */
  | { readonly type: "applied"; readonly zxid: Zxid }
  /**
   * Backpressure: while commits are throttled, the leader commits nothing, so writers block at their servers' request
   * limits.
   */
  | { readonly type: "throttleCommits"; readonly isThrottled: boolean }
  /**
   * The server is shutting down. The leader drains, stops proposing, names a successor if it finds one within `timeoutMs`
   * (half as long again after a slow drain), and steps down. It waits at most another `timeoutMs` for the followers to leave.
   */
  | { readonly type: "transfer"; readonly timeoutMs: number }
  /**
   * This server may have been replaced. The leader starts a PING round, which replaces that of an earlier
   * `confirm`. Until a quorum has answered it, the leader steps down as soon as too few followers are connected.
   */
  | { readonly type: "confirm"; readonly id: number }
  /** Asks whether this server still leads, without waiting for any disk. Unlike `confirm`, it never ends the term. */
  | { readonly type: "checkQuorum" }
  /** Response to `drain`. */
  | { readonly type: "drained" }
  /** A client's sync request. `link` is null for the leader's own clients. `id` is returned in `synced`. */
  | { readonly type: "sync"; readonly link: Link | null; readonly id: number };

export type LeaderOutput =
  | LinkOutput
  | MembershipChanged
  /** Write the epoch atomically and durably, then report `acceptedEpochStored`. A failure must stop the process. */
  | { readonly type: "storeAcceptedEpoch"; readonly epoch: number }
  | { readonly type: "storeCurrentEpoch"; readonly epoch: number }
  /** Enough voters have stored the cluster ID: store it as confirmed. */
  | { readonly type: "clusterIdConfirmed"; readonly clusterId: ClusterId }
  | { readonly type: "append"; readonly zxid: Zxid; readonly entry: Uint8Array }
  | { readonly type: "commit"; readonly zxid: Zxid; readonly entry: Uint8Array }
  /** A quorum has acknowledged NEWLEADER: serve clients, and propose from zxid (epoch, 1). */
  | { readonly type: "activate"; readonly epoch: number }
  /** A leadership transfer begins. Take no writes for `forMs`, and report `drained` once all requests are answered. */
  | { readonly type: "drain"; readonly forMs: number }
  /** Response to `confirm`. */
  | { readonly type: "confirmed"; readonly id: number }
  /** Response to the oldest `checkQuorum`: a quorum has answered a PING that was sent after it. */
  | { readonly type: "quorumChecked" }
  /** The sync request of one of the leader's own clients is complete. */
  | { readonly type: "synced"; readonly id: number }
  /**
   * The term has ended, and no more outputs follow. Close all links, flush the log, and replay its tail into the tree
   * and the committed log. Then start an election, or follow `successor` directly if one was designated. `hasTimedOut`
   * means that syncLimit has run out.
   */
  | { readonly type: "stepDown"; readonly reason: string; readonly successor?: number; readonly hasTimedOut?: true };
