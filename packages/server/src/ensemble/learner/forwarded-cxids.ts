import type { Random } from "@vivarium/core/runtime";

const COUNT_BITS = 23;
/** The counter is never all ones, because the cxid -1 marks transactions that answer no request. */
const COUNTER_MODULUS = 2 ** COUNT_BITS - 1;

/**
 * Allocates the cxids under which a learner forwards requests to the leader. The learner uses them to match committed
 * transactions to its pending requests.
 *
 * A transaction identifies its request only by session, cxid and type. The client's xid is ambiguous: some clients
 * restart their xids on each connection, and one session can be connected to several servers at once, each of which
 * receives every transaction. The learner therefore assigns its own cxid, which any leader, including Apache's, copies
 * into the transaction:
 *
 *   sign bit (differs from client xids) │ 8 bits of the server ID │ 23-bit counter
 *
 * A transaction that has a request's cxid was thus proposed for that request, after it was forwarded. The counter
 * continues across terms. It starts at a random value, because requests from before a restart can still be in flight.
 */
export class ForwardedCxids {
  readonly #prefix: number;
  #count: number;

  /** @param serverId the ID in this server's myid file */
  constructor(serverId: number, random: Random) {
    this.#prefix = (1 << 31) | ((serverId & 0xff) << COUNT_BITS);
    this.#count = random.int(COUNTER_MODULUS);
  }

  next(): number {
    this.#count = (this.#count + 1) % COUNTER_MODULUS;
    return this.#prefix | this.#count;
  }
}
