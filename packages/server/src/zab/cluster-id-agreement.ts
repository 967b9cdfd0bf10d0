import type { ClusterId } from "@vivarium/core/protocol";
import type { Membership } from "./membership.ts";

export interface LeaderIdentity {
  /** This server's cluster ID, or null if it has none. */
  readonly clusterId: ClusterId | null;
  /** A random ID, used if neither this server nor its first learners have one. */
  readonly freshId: string;
}

/**
 * Chooses and confirms the cluster ID for a leader's term.
 *
 *   proposed in LEADERINFO ─► stored by each learner before it acknowledges NEWLEADER ─► confirmed
 *
 * A learner always replaces its provisional ID with the leader's, and only confirmed IDs are compared. An ID is
 * confirmed once every voter has stored it. So none of those voters is refused for its ID, even if a leader crashes
 * half-way, a member loses the file, or Apache members take part in between. A bootstrap needs only a quorum: its
 * leader and quorum were empty, so any other history is a different history.
 *
 * The leader does not wait for observers, because those of an observer master never connect to it. If a quorum loses
 * the file, an observer or a removed voter that misses the new ID is therefore refused when it returns.
 */
export class ClusterIdAgreement {
  readonly #freshId: string;
  readonly #isBootstrap: boolean;
  readonly #storedBy = new Set<number>();
  #clusterId: ClusterId | null;
  #learnerClusterId: ClusterId | null = null;

  constructor({ clusterId, freshId }: LeaderIdentity, { isBootstrap }: { isBootstrap: boolean }) {
    this.#freshId = freshId;
    this.#isBootstrap = isBootstrap;
    this.#clusterId = isBootstrap ? null : clusterId;
  }

  /** The term's cluster ID. If this server had none, it is null until the epoch is chosen. */
  get clusterId(): ClusterId | null {
    return this.#clusterId;
  }

  /** Records a learner's cluster ID, so that the cluster keeps its ID under a leader that has lost it. */
  offer(clusterId: ClusterId | undefined): void {
    if (clusterId !== undefined && this.#learnerClusterId?.isConfirmed !== true) this.#learnerClusterId = clusterId;
  }

  /** Chooses the cluster ID for the term of this epoch. */
  propose(epoch: number): void {
    this.#clusterId ??= this.#isBootstrap
      ? { id: this.#freshId, isConfirmed: false, origin: { baseZxid: 0, epoch } }
      : { id: this.#learnerClusterId?.id ?? this.#freshId, isConfirmed: false, origin: null };
  }

  /**
   * Confirms the cluster ID if every voter has stored it. In a new cluster, a quorum is enough.
   *
   * @param hasStored whether a server is known to have stored the ID in this term
   * @returns the ID if this call has confirmed it
   */
  confirm(membership: Membership, hasStored: (serverId: number) => boolean): ClusterId | null {
    if (this.#clusterId === null || this.#clusterId.isConfirmed) return null;
    const { voters } = membership;
    for (const voter of voters) if (hasStored(voter)) this.#storedBy.add(voter);
    const isStored = (id: number): boolean => this.#storedBy.has(id);
    if (!(this.#isBootstrap ? membership.hasQuorum(isStored) : voters.every(isStored))) return null;
    this.#clusterId = { ...this.#clusterId, isConfirmed: true };
    return this.#clusterId;
  }
}
