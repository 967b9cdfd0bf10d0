/**
 * Detects that two members have different histories. Missing information never counts as a conflict.
 *
 * Histories that started separately have different cluster IDs. Histories that share an ID, or have none, are compared
 * by the checksum of a transaction. Each zxid is proposed only once, so members of the same history have the same
 * transaction at that zxid, whether or not it is committed.
 */
import {
  type ClusterId,
  type CommonPoint,
  makeZxid,
  type TxnMark,
  type Zxid,
  zxidCounter,
  zxidHex,
} from "@vivarium/core/protocol";

/** What a server knows about a peer's history. */
export interface MemberIdentity {
  readonly clusterId: ClusterId | null | undefined;
  readonly lastZxid: Zxid;
}

/**
 * Checks a member's cluster ID and last zxid against a cluster's ID and origin.
 *
 * @returns why the member cannot belong to this cluster, worded to follow "server N"; null if it can
 */
export function identityConflict(cluster: ClusterId | null, { clusterId, lastZxid }: MemberIdentity): string | null {
  // An empty member has nothing to lose, and adopts the leader's ID.
  if (cluster === null || lastZxid <= 0) return null;
  if (cluster.isConfirmed && clusterId?.isConfirmed && clusterId.id !== cluster.id) {
    return `has cluster ID ${clusterId.id}, but the cluster's ID is ${cluster.id}`;
  }
  const { origin } = cluster;
  if (origin === null || zxidCounter(lastZxid) === 0) return null;
  if (lastZxid <= origin.baseZxid || lastZxid >= makeZxid(origin.epoch, 0)) return null;
  return `has transactions up to zxid 0x${zxidHex(lastZxid)}, but the cluster went from zxid 0x${zxidHex(origin.baseZxid)} directly to epoch ${origin.epoch}`;
}

/**
 * The values that a learner compares with the common point, which is the leader's last transaction at or before the
 * learner's last zxid.
 */
export interface OwnMarks {
  /** The learner's transaction at the common point, or null if its log has none. */
  readonly atCommonPoint: TxnMark | null;
  /** The last zxid that the learner knows to be committed, or -1. */
  readonly committedZxid: Zxid;
}

/** The start of the reason for refusing a member that has committed more than the leader has. */
export const AHEAD_OF_LEADER = "has committed transactions up to zxid ";

/**
 * Compares a learner's history with the leader's at their common point.
 *
 * @returns why the histories have diverged, worded to follow "server N"; null if there is no evidence that they have
 */
export function forkConflict(point: CommonPoint, { atCommonPoint, committedZxid }: OwnMarks): string | null {
  if (point.checksum !== null && atCommonPoint !== null && atCommonPoint.stableChecksum !== point.checksum) {
    return `has a different transaction than the leader at zxid 0x${zxidHex(point.zxid)}`;
  }
  // Uncommitted transactions after the common point are normal. The sync removes them with TRUNC.
  if (!point.isLast || committedZxid <= point.zxid) return null;
  return `${AHEAD_OF_LEADER}0x${zxidHex(committedZxid)}, but the leader has them only up to 0x${zxidHex(Math.max(0, point.zxid))}`;
}

/**
 * Whether the leader is known to have every transaction of a refused member. Only this lifts a refusal, because the
 * member then loses nothing by following.
 */
export function containsHistory(
  leader: { readonly clusterId: ClusterId | null | undefined; readonly commonPoint: CommonPoint | null | undefined },
  member: MemberIdentity & { readonly lastChecksum: number | null },
): boolean {
  const { clusterId, commonPoint } = leader;
  const { lastZxid, lastChecksum } = member;
  if (lastChecksum !== null && commonPoint?.zxid === lastZxid) return commonPoint.checksum === lastChecksum;
  const origin = member.clusterId?.origin;
  return origin != null && clusterId?.id === member.clusterId?.id && lastZxid === makeZxid(origin.epoch, 0);
}
