/**
 * The rules by which a member that has lost its data copies it from a leader and regains its vote.
 *
 * Such a member has forgotten writes that it acknowledged, so no quorum may count it. Leaders count by server ID, and
 * Apache's do so whether a learner calls itself a follower or an observer. The member therefore connects as an observer
 * under an alias that is in no membership. UPTODATE then proves that the leader is established without this connection.
 *
 * @see Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018
 */
import { type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { Membership } from "./membership.ts";

const ALIAS_OFFSET = 2 ** 40;

/** The server ID under which a member syncs while it must not be counted. */
export function aliasOf(serverId: number): number {
  return ALIAS_OFFSET + serverId;
}

/** The ID of the member that has connected under this ID, which may be its alias. */
export function memberIdOf(serverId: number): number {
  return serverId >= ALIAS_OFFSET ? serverId - ALIAS_OFFSET : serverId;
}

export interface RepairSyncOptions {
  /** When UPTODATE arrived, in monotonic milliseconds. */
  readonly nowMs: number;
  /** initLimit plus syncLimit, in milliseconds: the longest that any leader or candidate lasts without a quorum. */
  readonly probationMs: number;
  readonly membership: Membership;
  readonly leader: number;
  /** Whether the member may have accepted an epoch above this leader's, and would not honour that promise. */
  mayHaveForgottenEpoch(): boolean;
  /** The other voters that have not named this leader in an election notification. */
  votersNotReporting(): readonly number[];
}

/**
 * Decides when the copy is complete. UPTODATE is not enough, for two reasons:
 *
 * - The leader may hold proposals that the member acknowledged before it lost them. Apache keeps such acknowledgements
 *   after a disconnect and may yet commit with them. A PING carries the leader's last proposed zxid, so the member waits
 *   until it has everything up to the zxid of the first PING.
 * - Without its epoch files the member cannot tell a deposed leader from the current one, and may break a promise made to a
 *   candidate. Both give up within the probation time, so the member waits that long unless it can rule them out.
 *
 * @see docs/internals/restricted-votes.md#the-wait-after-a-sync
 */
export class RepairSync {
  readonly #options: RepairSyncOptions;
  #target: Zxid | null = null;
  #hasCopied = false;

  constructor(options: RepairSyncOptions) {
    this.#options = options;
  }

  /**
   * Handles a PING from the leader.
   * @param lastProposed the zxid in the PING
   * @param lastCommitted the last transaction that this member has received as committed
   * @returns true if the member may vote again once the received transactions are durable
   */
  onPing(lastProposed: Zxid, lastCommitted: Zxid, nowMs: number): boolean {
    this.#target ??= lastProposed;
    // (epoch, 0) is not a transaction: the leader has proposed nothing yet.
    if (zxidCounter(this.#target) > 0 && lastCommitted < this.#target) return false;
    this.#hasCopied = true;
    return this.probation(nowMs) === null;
  }

  /** For which voters a member with a complete copy still waits, and for how long at most; null if it does not. */
  probation(nowMs: number): { readonly voters: readonly number[]; readonly remainingMs: number } | null {
    const options = this.#options;
    const { membership, leader } = options;
    const remainingMs = options.nowMs + options.probationMs - nowMs;
    if (!this.#hasCopied || !options.mayHaveForgottenEpoch() || remainingMs <= 0) return null;
    const voters = mayBreakPromise(membership, leader) ? options.votersNotReporting() : [];
    return voters.length === 0 ? null : { voters, remainingMs };
  }
}

/** Whether a candidate could overtake `leader` with a promise that this member has forgotten. */
function mayBreakPromise({ id, committed, proposed, mayChange, oracle }: Membership, leader: number): boolean {
  if (oracle !== null || proposed !== null) return true;
  const isLeaderInEveryQuorum = !committed.hasQuorum((voter) => voter !== leader);
  // A deposed leader may not know of a membership in which this member decides.
  return !isLeaderInEveryQuorum && (mayChange || committed.canDecide(id));
}
