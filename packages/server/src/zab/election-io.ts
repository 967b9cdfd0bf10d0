/** Inputs and outputs of the leader election state machine. Times are monotonic milliseconds. */
import type { Notification, ServerState } from "@vivarium/core/protocol";
import type { Membership, MembershipChanged } from "./membership.ts";

/** A vote: the proposed leader, and the values by which votes are ordered. */
export interface Vote {
  readonly leader: number;
  readonly zxid: number;
  readonly electionEpoch: number;
  readonly peerEpoch: number;
}

export interface ElectionOptions {
  readonly id: number;
  /**
   * Whether this server is a participant rather than an observer. An observer that is a voter in the proposed
   * membership still votes.
   */
  readonly participant: boolean;
  /** Every notification carries the text of this membership. */
  readonly membership: Membership;
  /**
   * Whether a connection to this server is open or being opened. The election does not wait for a better vote from an
   * unreachable server. Default: every server is reachable.
   */
  readonly isReachable?: (server: number) => boolean;
  /** The initial interval for resending notifications. It doubles after each resend. Default 200. */
  readonly minNotificationIntervalMs?: number;
  /** The maximum resend interval. Default 60,000. */
  readonly maxNotificationIntervalMs?: number;
  /** How long a restricted member may take from the round of its roll call to a leader. Default: no limit. */
  readonly rollCallTimeoutMs?: number;
}

export interface ElectionBasis {
  readonly zxid: number;
  readonly peerEpoch: number;
  readonly abstains?: boolean;
  readonly isRestricted?: boolean;
}

export type ElectionInput =
  /**
   * Starts an election round. `zxid` is this server's last logged zxid and `peerEpoch` is its currentEpoch. With
   * `abstains`, the server casts no vote and only looks for a leader that the other voters have elected. With
   * `isRestricted`, it does the same until every other voter has voted; see `RollCall`.
   */
  | ({ readonly type: "look" } & ElectionBasis)
  | {
      readonly type: "notification";
      readonly from: number;
      readonly notification: Notification;
      /**
       * True if the proposed leader's history may belong to another ensemble. This server then follows that leader only
       * if it has a quorum without this server's vote.
       */
      readonly isSuspect?: boolean;
    }
  /** A server has become unreachable, so the election may no longer need to wait. */
  | { readonly type: "disconnected" }
  /** Sends this server's current notification to one server, whether or not an election is in progress. */
  | { readonly type: "announce"; readonly to: number }
  /** Makes an abstaining member that has found a leader ask the voters that have not reported this leader. */
  | { readonly type: "queryVoters" }
  /** The oracle's answer has changed. */
  | { readonly type: "oracle" }
  /** `deadlineMs` has been reached. */
  | { readonly type: "tick" }
  /** A reconfiguration designates the leader without an election. The other fields are as in `look`. */
  | { readonly type: "appointed"; readonly leader: number; readonly zxid: number; readonly peerEpoch: number }
  /**
   * The term has ended. Until the next `look` or `appointed`, which a hung disk can delay indefinitely, this server
   * neither votes nor reports a leader.
   */
  | { readonly type: "withdraw" }
  /** The leader has established a new epoch. Later responses to LOOKING servers carry this epoch. */
  | { readonly type: "established"; readonly epoch: number };

export type ElectionOutput =
  | MembershipChanged
  /** Send a notification, replacing any unsent notification for that server. `to` is never this server. */
  | { readonly type: "notify"; readonly to: number; readonly notification: Notification }
  /** No response arrived in time: connect to every voter that is not connected. */
  | { readonly type: "reconnect" }
  | {
      readonly type: "elected";
      readonly state: Exclude<ServerState, typeof ServerState.LOOKING>;
      readonly vote: Vote;
    };
