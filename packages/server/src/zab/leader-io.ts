/** What goes into a leader and what comes out of it, as data. */
import type { ClusterId, Zxid } from "@vivarium/core/protocol";
import type { LeaderIdentity } from "./cluster-id-agreement.ts";
import type { History } from "./foreign-history.ts";
import type { Link, LinkInput, LinkOptions, LinkOutput } from "./link-io.ts";
import type { Rules } from "./rules.ts";

export interface LeaderOptions extends LinkOptions {
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last zxid in the log, all of which is on disk and in the tree. */
  readonly lastZxid: Zxid;
  /** What a voter last said of its own history in an election; undefined if it said nothing. Default: nobody did. */
  readonly historyOf?: (serverId: number) => History | undefined;
  /** Default: this leader proposes no cluster ID. */
  readonly identity?: LeaderIdentity;
  /** The setting `maxEpochJump`. */
  readonly maxEpochJump?: number;
  /** Counter of the last transaction before the first; only tests set it, to come near the end. Default 0. */
  readonly initialCounter?: number;
  readonly rules?: Rules;
}

export type LeaderInput =
  | LinkInput
  | { readonly type: "start" }
  | { readonly type: "acceptedEpochStored"; readonly epoch: number }
  | { readonly type: "currentEpochStored"; readonly epoch: number }
  /** A prepared transaction: only after `activate`, with `zxid` = `leader.nextZxid`. */
  | {
      readonly type: "propose";
      readonly zxid: Zxid;
      readonly entry: Uint8Array;
      /** With a change of the membership: who is to lead when it is in force. */
      readonly successor?: number | undefined;
    }
  /** All that was appended up to `zxid` is on disk. */
  | { readonly type: "flushed"; readonly zxid: Zxid }
  /** The tree has applied all up to `zxid`. Before any other input, or snapshots claim too little. */
  | { readonly type: "applied"; readonly zxid: Zxid }
  /** Flow control: while commits are held, none is made, so that writers wait at their servers' limits. */
  | { readonly type: "holdCommits"; readonly isHeld: boolean }
  /** A sync request: `link` is null for the leader's own clients. `id` comes back with `synced`. */
  | { readonly type: "sync"; readonly link: Link | null; readonly id: number };

export type LeaderOutput =
  | LinkOutput
  /** Atomically and synced; then `acceptedEpochStored`. A failure ends the process. */
  | { readonly type: "storeAcceptedEpoch"; readonly epoch: number }
  | { readonly type: "storeCurrentEpoch"; readonly epoch: number }
  /** Enough voters have stored the cluster ID: store it as confirmed. */
  | { readonly type: "clusterIdConfirmed"; readonly clusterId: ClusterId }
  | { readonly type: "append"; readonly zxid: Zxid; readonly entry: Uint8Array }
  | { readonly type: "commit"; readonly zxid: Zxid; readonly entry: Uint8Array }
  /** A quorum follows: serve clients, propose from (epoch, 1) on. */
  | { readonly type: "activate"; readonly epoch: number }
  /** The leader's own sync is done. */
  | { readonly type: "synced"; readonly id: number }
  /**
   * Leadership is over; nothing follows. Close all links, drain the log, replay its tail into tree and committed log, look
   * again; or follow `successor` at once, who has been told to lead.
   */
  | { readonly type: "stepDown"; readonly reason: string; readonly successor?: number };
