import { Fifo } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import type { Link } from "./link-io.ts";
import type { PingRounds } from "./ping-rounds.ts";

export interface PendingSync {
  /** The last proposal before the request arrived. */
  readonly zxid: Zxid;
  /** The PING round that a quorum must answer. */
  readonly round: number;
  /** The learner that forwarded the request, or null for the leader's own clients. */
  readonly link: Link | null;
  readonly id: number;
}

/**
 * The clients' sync requests that wait at the leader, in arrival order. The leader answers a request when:
 *
 * - every earlier proposal is committed, and
 * - a quorum has answered a PING or acknowledged a proposal that was sent after the request arrived. This shows that no
 *   other leader had a quorum at that time, so every write acknowledged to any client is committed here.
 *
 * A request is thus answered before any later proposal is committed. An Apache learner relies on that order.
 *
 * Requests that arrive while such a PING round is in flight share the next round, so one PING per round trip is enough.
 * Apache's leader skips the quorum check and can serve stale data until it notices that it was deposed.
 */
export class PendingSyncs {
  readonly #waiting = new Fifo<PendingSync>();
  readonly #pings: PingRounds;
  /** The last PING round started for a sync request. */
  #requestedRound = 0;

  constructor(pings: PingRounds) {
    this.#pings = pings;
  }

  push(sync: PendingSync): void {
    this.#waiting.push(sync);
  }

  /**
   * Removes and returns the oldest request if it can be answered.
   * @param outstanding the first uncommitted zxid
   * @param isAcknowledged whether a quorum has acknowledged that proposal
   */
  next(outstanding: Zxid, isAcknowledged: boolean): PendingSync | undefined {
    const first = this.#waiting.at(0);
    if (first === undefined || first.zxid >= outstanding) return undefined;
    const isConfirmed = isAcknowledged || this.#pings.isAnswered(first.round);
    return isConfirmed ? this.#waiting.shift() : undefined;
  }

  /** Whether the leader must start a PING round now, because a request waits for a round that has not started. */
  needsRound(): boolean {
    const { round } = this.#pings;
    if ((this.#waiting.last()?.round ?? 0) <= round || !this.#pings.isAnswered(this.#requestedRound)) return false;
    this.#requestedRound = round + 1;
    return true;
  }
}
