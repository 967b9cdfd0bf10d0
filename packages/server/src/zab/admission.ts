import { type ClusterId, type Refusal, type Zxid, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import type { ClusterIdAgreement } from "./cluster-id-agreement.ts";
import type { Discovery } from "./discovery.ts";
import { MAX_EPOCH_JUMP, maxLearnerEpoch } from "./epoch-limits.ts";
import { type History, isForeign } from "./foreign-history.ts";
import { containsHistory, identityConflict } from "./history-conflict.ts";
import type { LeaderOptions } from "./leader-io.ts";
import type { LearnerLink } from "./learner-link.ts";
import type { PingRounds } from "./ping-rounds.ts";
import type { Proposals } from "./proposals.ts";

/**
 * Decides which learners a leader or an observer master admits.
 *
 * A server that has accepted a later epoch can never follow this leader, so it can join only after a new election. The
 * current followers must have the better votes in that election. Otherwise transactions that they acknowledged could be
 * lost.
 */
export interface Admission {
  /** Whether a quorum has acknowledged NEWLEADER. */
  readonly isEstablished: boolean;
  /** The cluster ID; null until the cluster has one. */
  readonly clusterId: ClusterId | null;
  /**
   * Handles FOLLOWERINFO or OBSERVERINFO. A refused learner has no effect on the epoch.
   * @returns null if the learner is admitted
   * @throws ProtocolError if the learner has connected to the wrong kind of server
   */
  onLearnerInfo(learner: LearnerLink, acceptedEpoch: number): Refusal | null;
  /**
   * Called when a voter has accepted a later epoch than this leader's.
   * @returns whether the leader can safely step down for an election that includes this voter
   */
  shouldYieldTo(serverId: number): boolean;
  /**
   * Handles ACKEPOCH.
   * @returns the reason to disconnect the learner, or null if it is admitted
   */
  onAckEpoch(learner: LearnerLink, history: History): string | null;
}

/**
 * The checks that leaders and observer masters share: the cluster ID, and an earlier refusal that the learner reports.
 * @returns the reason for refusal, worded to follow "server N", or null if the learner passes
 */
export function identityRefusal(cluster: ClusterId | null, learner: LearnerLink, lastZxid: Zxid): string | null {
  const { clusterId, refused } = learner.extension ?? {};
  const conflict = identityConflict(cluster, { clusterId, lastZxid });
  if (conflict !== null || refused === undefined) return conflict;
  const member = { clusterId, lastZxid, lastChecksum: refused.lastChecksum };
  return containsHistory({ clusterId: cluster, commonPoint: learner.commonPoint }, member) ? null : refused.reason;
}

/**
 * Refuses a recovered or restored learner if the leader still has the history from before the recovery. Such a leader
 * may have no cluster ID. It must not adopt the learner's cluster ID or raised epoch, because these keep the two
 * histories apart.
 * @returns the reason for refusal, worded to follow "server N", or null if the learner passes
 */
function laterHistoryRefusal({ extension }: LearnerLink, history: History, leaderZxid: Zxid): string | null {
  const learnerClusterId = extension?.clusterId;
  if (!learnerClusterId?.isConfirmed || history.lastZxid <= 0) return null;
  const conflict = identityConflict(learnerClusterId, { clusterId: null, lastZxid: leaderZxid });
  return conflict === null ? null : `belongs to cluster ${learnerClusterId.id}, in whose view the leader ${conflict}`;
}

export interface LeaderAdmissionDependencies {
  readonly discovery: Discovery;
  readonly options: LeaderOptions;
  readonly proposals: Proposals;
  readonly agreement: ClusterIdAgreement | null;
  readonly pings: () => PingRounds;
}

export class LeaderAdmission implements Admission {
  readonly #dependencies: LeaderAdmissionDependencies;
  /** By server ID: the later epoch that the server reported, and the first PING round sent after that. */
  readonly #laterEpochReports = new Map<number, { readonly epoch: number; readonly round: number }>();
  /**
   * Whether a quorum has acknowledged NEWLEADER. Only then can the leader detect that a learner's history belongs to
   * another ensemble.
   */
  isEstablished = false;

  constructor(dependencies: LeaderAdmissionDependencies) {
    this.#dependencies = dependencies;
  }

  get clusterId(): ClusterId | null {
    return this.#dependencies.agreement?.clusterId ?? null;
  }

  onLearnerInfo(learner: LearnerLink, acceptedEpoch: number): Refusal | null {
    const { discovery, options, agreement } = this.#dependencies;
    const { serverId, extension } = learner;
    const history = extension?.history ?? options.historyOf?.(serverId);
    const refusal = history === undefined ? null : this.#refusal(learner, history);
    if (refusal !== null) return refusal;
    const maxEpoch = maxLearnerEpoch(discovery.epoch ?? options.acceptedEpoch, options.maxEpochJump ?? MAX_EPOCH_JUMP);
    if (acceptedEpoch > Math.max(maxEpoch, discovery.epoch ?? 0)) {
      const reason = `has accepted epoch ${acceptedEpoch}, but this leader accepts at most ${maxEpoch} (see maxEpochJump); check its acceptedEpoch file`;
      return { reason, isFinal: false };
    }
    agreement?.offer(extension?.clusterId);
    discovery.recordAcceptedEpoch(serverId, acceptedEpoch);
    return null;
  }

  /**
   * Refuses a server whose history belongs to another ensemble. The leader must not step down for it either: that server
   * would win the next election, and the others would lose the writes that they have acknowledged since the histories
   * diverged.
   */
  #refusal(learner: LearnerLink, history: History): Refusal | null {
    const { discovery, options, proposals } = this.#dependencies;
    const lastZxid = Math.max(proposals.last, options.committedLog.last);
    const conflict =
      identityRefusal(this.clusterId, learner, history.lastZxid) ?? laterHistoryRefusal(learner, history, lastZxid);
    if (conflict !== null) return { reason: conflict, isFinal: this.isEstablished };
    if (!this.isEstablished) return null;
    const epoch = discovery.epoch ?? 0;
    if (!isForeign(history, { epoch, epochBefore: options.currentEpoch, lastZxid })) return null;
    const learnerEpoch = Math.max(history.currentEpoch, zxidEpoch(history.lastZxid));
    const historyText = `epoch ${learnerEpoch} and zxid 0x${zxidHex(history.lastZxid)}`;
    return {
      reason: `has data up to ${historyText}, which this ensemble, at epoch ${epoch} and zxid 0x${zxidHex(lastZxid)}, has never had`,
      isFinal: learnerEpoch <= epoch || this.#isStillLeaderSince(learner.serverId, learnerEpoch),
    };
  }

  /**
   * Whether a quorum has answered a PING that was sent after this server first reported the later `epoch`. Until then
   * the server may be healthy, and this leader may have been deposed without knowing it.
   */
  #isStillLeaderSince(serverId: number, epoch: number): boolean {
    const pings = this.#dependencies.pings();
    const earlierReport = this.#laterEpochReports.get(serverId);
    if (earlierReport?.epoch === epoch) return pings.isAnswered(earlierReport.round);
    if (this.#dependencies.options.membership.members.has(serverId))
      this.#laterEpochReports.set(serverId, { epoch, round: pings.round + 1 });
    return false;
  }

  shouldYieldTo(serverId: number): boolean {
    const { discovery, options } = this.#dependencies;
    const history = options.historyOf?.(serverId);
    return history !== undefined && (this.isEstablished || !discovery.isMoreRecent(history));
  }

  onAckEpoch(learner: LearnerLink, history: History): string | null {
    const { discovery } = this.#dependencies;
    const { serverId } = learner;
    const refusal = this.#refusal(learner, history);
    if (refusal !== null) return `server ${serverId} ${refusal.reason}`;
    if (this.isEstablished) return null;
    // A currentEpoch of -1 means that the learner had already accepted this epoch and was counted then.
    if (history.currentEpoch === -1 || discovery.ack(serverId, history)) return null;
    return `server ${serverId} has a longer history than this leader`;
  }
}
