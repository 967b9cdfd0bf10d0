/**
 * The cxids under which a learner forwards requests to its leader, and by which it knows their transactions again.
 *
 * A transaction tells of its request no more than session, cxid and type. The client's own xid cannot say whose it is:
 * clients count anew at each connection, and one session can sit on several servers at a time, all of which hear of all
 * transactions. So each request gets a number of this server's, which the leader, Apache's too, writes into the
 * transaction as it came:
 *
 *   sign bit, so that it is no client's xid │ 8 bits of the server's id │ 23 bits that count on
 *
 * Whatever carries the number of a request was therefore proposed for that request, and after it was forwarded. The
 * count goes on from term to term, and begins anywhere when the process does, for the requests of an earlier life can
 * still be on their way.
 */
import type { Random } from "@vivarium/core/runtime";

const COUNT_BITS = 23;
const COUNTS = 2 ** COUNT_BITS;

export class ForwardedCxids {
  readonly #prefix: number;
  #count: number;

  /** @param serverId as in myid */
  constructor(serverId: number, random: Random) {
    this.#prefix = (1 << 31) | ((serverId & 0xff) << COUNT_BITS);
    this.#count = random.int(COUNTS);
  }

  next(): number {
    this.#count = (this.#count + 1) % COUNTS;
    return this.#prefix | this.#count;
  }
}
