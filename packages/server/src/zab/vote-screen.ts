/**
 * Keeps the votes of foreign and implausible servers out of an election. A rejected notification becomes one without a
 * history: it counts for nothing, but is still answered, so that its sender finds the leader and learns why it is refused.
 */
import {
  type ClusterId,
  MAX_EPOCH,
  type Notification,
  ServerState,
  type Zxid,
  zxidEpoch,
} from "@vivarium/core/protocol";
import { identityConflict } from "./history-conflict.ts";

/** Leaves room to count further rounds exactly. */
const MAX_ROUND = 2 ** 52;

/** What this server compares a vote with. */
export interface Voter {
  /** Null if it has none, or has no data. */
  readonly clusterId: ClusterId | null;
  readonly lastZxid: Zxid;
  readonly maxEpoch: number;
}

export interface ScreenedVote {
  /** What the election is given. */
  readonly notification: Notification;
  readonly isSuspect: boolean;
  /** What the operator should know; null if nothing is wrong. */
  readonly problem: string | null;
}

export class VoteScreen {
  /** From each server's last notification. A vote for a foreign server may be relayed by a server without an ID. */
  readonly #clusterIds = new Map<number, ClusterId>();
  readonly #declined = new Map<number, { readonly zxid: Zxid; readonly untilMs: number }>();

  /** This server could not follow the elected leader. Ignoring votes for it lets the others elect another one. */
  decline({ leader, zxid }: { leader: number; zxid: Zxid }, untilMs: number): void {
    this.#declined.set(leader, { zxid, untilMs });
  }

  screen(from: number, notification: Notification, own: Voter, nowMs: number): ScreenedVote {
    const { state, leader, zxid, peerEpoch, electionEpoch, extension } = notification;
    if (extension?.clusterId === undefined) this.#clusterIds.delete(from);
    else this.#clusterIds.set(from, extension.clusterId);
    const epoch = Math.max(peerEpoch, zxidEpoch(zxid));
    if (epoch > MAX_EPOCH || electionEpoch > MAX_ROUND) {
      const problem = `server ${from} votes with an invalid epoch (${epoch}) or round (${electionEpoch})`;
      return { notification: blank(notification), isSuspect: true, problem };
    }
    const problem = this.#conflict(from, own) ?? this.#conflict(leader, own);
    const declined = this.#declined.get(leader);
    const isDeclined = declined?.zxid === zxid && nowMs < declined.untilMs;
    const isTooFar = epoch > own.maxEpoch;
    const isSuspect = problem !== null || isDeclined || isTooFar;
    if (!isSuspect) return { notification, isSuspect, problem };
    // A quorum that already has a leader is believed. That leader then admits or refuses this server.
    if (state !== ServerState.LOOKING) {
      return { notification: problem === null ? notification : { ...notification, config: null }, isSuspect, problem };
    }
    const jump = `server ${from} votes with epoch ${epoch}, but this server accepts at most ${own.maxEpoch} (see maxEpochJump)`;
    return { notification: blank(notification), isSuspect, problem: problem ?? (isTooFar ? jump : null) };
  }

  #conflict(server: number, own: Voter): string | null {
    const conflict = identityConflict(this.#clusterIds.get(server) ?? null, own);
    return conflict === null ? null : `in the view of server ${server}, this server ${conflict}`;
  }
}

function blank(notification: Notification): Notification {
  return { ...notification, state: ServerState.LOOKING, zxid: -1, peerEpoch: 0, config: null };
}
