/**
 * The quorum oracle for an ensemble with two voters. Normally both must agree, because neither can distinguish a failed
 * peer from a network partition. An external oracle can permit one of them to continue alone, and must guarantee that
 * it does not permit the other.
 *
 * A voter that is alone and has the permission is a quorum for elections, discovery and commits. While the other voter
 * is synced, both must agree. Otherwise an acknowledged write could be lost with one server.
 *
 * @see QuorumOracleMaj
 */
export class Oracle {
  /** Whether the oracle currently permits this server to continue alone. */
  permits = false;
  /** True if this server is LOOKING, or is a leader without another synced voter. */
  isAlone = true;

  /** Whether server `id` is a quorum of `voters` on its own. */
  allowsSoloQuorum(voters: readonly number[], id: number): boolean {
    return this.permits && this.isAlone && isPair(voters) && voters.includes(id);
  }

  /**
   * The first epoch at or after `epoch` that a server may choose alone. One voter uses even epochs and the other odd
   * ones, because two diverged histories with the same epoch could not be distinguished.
   */
  epochAlone(epoch: number, voters: readonly number[], id: number): number {
    return isPair(voters) && epoch % 2 !== voters.indexOf(id) ? epoch + 1 : epoch;
  }
}

export const isPair = (voters: readonly number[]): boolean => voters.length === 2;
