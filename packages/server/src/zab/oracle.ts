/**
 * Of two voters neither decides without the other, for each may be the one that was cut off. An oracle, which watches them from
 * outside, can know better: it lets one go on alone, and is answerable for the other not doing the same.
 *
 *   isAlone, the oracle permits it ─► one of two is a quorum          in an election, of a leader, and for its epoch
 *   another voter is in step       ─► both have to agree, as ever     or what is acknowledged could be lost with one of them
 *
 * @see fact sheet "zookeeper-features", oracle quorums; QuorumOracleMaj
 */
export class Oracle {
  /** What it says of this server now. */
  permits = false;
  /** No other voter is in step with this leader. Who looks for one is alone as well. */
  isAlone = true;

  /** @param voters of a membership */
  letsDecide(voters: readonly number[], id: number): boolean {
    return this.permits && this.isAlone && isPair(voters) && voters.includes(id);
  }

  /**
   * The first epoch from `epoch` on that a server may take without the other: each has every second one. Two histories
   * that began apart could not be told from each other, were their epochs the same.
   */
  epochAlone(epoch: number, voters: readonly number[], id: number): number {
    return isPair(voters) && epoch % 2 !== voters.indexOf(id) ? epoch + 1 : epoch;
  }
}

export const isPair = (voters: readonly number[]): boolean => voters.length === 2;
