/**
 * Whom an observer learns from where followers serve observers (`observerMasterPort`): each follower in turn, in an order that
 * every observer draws for itself, so that many of them spread. The leader, whom this is to relieve, only if there is
 * nobody else who could. @see QuorumPeer.findLearnerMaster
 */
import type { Random } from "@vivarium/core/runtime";
import type { Membership } from "../zab/index.ts";
import type { Term } from "./peer-context.ts";

const NOBODY = -1;

export interface ObserverMastersOptions {
  readonly membership: Membership;
  readonly random: Random;
  /** Undefined: followers serve no observers. */
  readonly port: number | undefined;
}

export class ObserverMasters {
  readonly port: number | undefined;
  readonly #membership: Membership;
  readonly #random: Random;
  /** Of each voter; the lowest comes first. */
  readonly #ranks = new Map<number, number>();
  /** With whom the next search begins. */
  #first = NOBODY;

  constructor({ membership, random, port }: ObserverMastersOptions) {
    this.port = port;
    this.#membership = membership;
    this.#random = random;
  }

  /** Whom to try, in this order. Nobody: the leader itself has to do. */
  under(leaderId: number): number[] {
    const masters = this.#ranked(leaderId);
    const first = Math.max(0, masters.indexOf(this.#first));
    return [...masters.slice(first), ...masters.slice(0, first)];
  }

  #ranked(leaderId: number): number[] {
    const { id: own, voters, electorate } = this.#membership;
    // Who votes by a change that the leader has found in its log may be needed for it, and then no follower serves before.
    if (this.port === undefined || electorate.includes(own)) return [];
    const masters = voters.filter((id) => id !== leaderId);
    return masters.sort((a, b) => this.#rank(a) - this.#rank(b));
  }

  /** That one serves this observer now. When it ends, the next one is tried first. */
  found(id: number, leaderId: number): void {
    const masters = this.#ranked(leaderId);
    this.#first = masters[(masters.indexOf(id) + 1) % masters.length] ?? NOBODY;
  }

  /**
   * Somebody wants this observer there: it is tried first next time.
   * @param term of observing; null in any other
   * @returns why it cannot be; null if it will be tried
   */
  prefer(id: number, term: Term | null): string | null {
    if (term === null) return "this server observes nobody now";
    if (this.port === undefined) return "without observerMasterPort only the leader serves observers";
    const masters = this.#ranked(term.leaderId);
    if (!masters.includes(id)) {
      return `server ${id} is no follower; those that can serve this observer are ${masters.join(", ") || "none"}`;
    }
    this.#first = id;
    return null;
  }

  #rank(id: number): number {
    const rank = this.#ranks.get(id) ?? this.#random.int(2 ** 30);
    this.#ranks.set(id, rank);
    return rank;
  }
}
