import { Fifo, invariant } from "@vivarium/core/base";
import { assertEntryZxid, type Zxid } from "@vivarium/core/protocol";
import { ENTRY_OVERHEAD_BYTES, type LogEntry } from "./committed-log.ts";
import type { Membership } from "./membership.ts";

/**
 * The leader's outstanding proposals. They are added in zxid order and committed in zxid order, each once a quorum has
 * logged it. Servers acknowledge in order, so one zxid per server records all of its ACKs.
 */
export class Proposals {
  readonly #membership: Membership;
  readonly #outstanding = new Fifo<LogEntry>();
  readonly #acked = new Map<number, Zxid>();
  #candidate: Zxid = 0;
  #bytes = 0;
  readonly #hasCandidate = (id: number): boolean => (this.#acked.get(id) ?? -1) >= this.#candidate;

  constructor(membership: Membership) {
    this.#membership = membership;
  }

  get length(): number {
    return this.#outstanding.length;
  }

  /** The memory used by the proposals. It is at least their size in a follower's send queue. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The first uncommitted zxid, or Infinity if there is none. */
  get first(): Zxid {
    return this.#outstanding.at(0)?.zxid ?? Number.POSITIVE_INFINITY;
  }

  /** The last uncommitted zxid, or -1 if there is none. */
  get last(): Zxid {
    return this.#outstanding.last()?.zxid ?? -1;
  }

  push(proposal: LogEntry): void {
    const { zxid, entry } = proposal;
    invariant(zxid > (this.#outstanding.last()?.zxid ?? -1), "proposals are made in the order of their zxids");
    assertEntryZxid(entry, zxid, "that is proposed");
    this.#outstanding.push(proposal);
    this.#bytes += entry.length + ENTRY_OVERHEAD_BYTES;
  }

  /** Records that a server has durably logged all proposals up to `zxid`. */
  ack(id: number, zxid: Zxid): void {
    if (zxid > (this.#acked.get(id) ?? -1)) this.#acked.set(id, zxid);
  }

  /** The last zxid that a server has acknowledged in this term, or -1. */
  ackedBy(id: number): Zxid {
    return this.#acked.get(id) ?? -1;
  }

  /** Discards a server's ACKs. */
  forget(id: number): void {
    this.#acked.delete(id);
  }

  /** Whether a quorum of every current membership has acknowledged all proposals up to `zxid`. */
  isAcknowledged(zxid: Zxid): boolean {
    this.#candidate = zxid;
    return this.#membership.hasQuorum(this.#hasCandidate);
  }

  /** Removes and returns the oldest proposal if a quorum has acknowledged it. */
  nextCommitted(): LogEntry | undefined {
    const first = this.#outstanding.at(0);
    if (first === undefined || !this.isAcknowledged(first.zxid)) return undefined;
    this.#bytes -= first.entry.length + ENTRY_OVERHEAD_BYTES;
    return this.#outstanding.shift();
  }

  [Symbol.iterator](): Iterator<LogEntry> {
    return this.#outstanding[Symbol.iterator]();
  }
}
