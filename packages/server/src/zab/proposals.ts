/**
 * Transactions between proposal and commit: in zxid order in, in zxid order out, each when a quorum has it on disk.
 * Servers acknowledge in order, so what a server has is one number.
 */
import { Fifo, invariant } from "@vivarium/core/base";
import { assertEntryZxid, type Zxid } from "@vivarium/core/protocol";
import { ENTRY_BYTES, type LogEntry } from "./committed-log.ts";
import type { Membership } from "./membership.ts";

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

  /** The memory that they take. It is no less than their size in a follower's send queue. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The zxid of the first that is not committed; infinity if all are. */
  get first(): Zxid {
    return this.#outstanding.at(0)?.zxid ?? Number.POSITIVE_INFINITY;
  }

  /** The zxid of the last that is not committed; -1 if all are. */
  get last(): Zxid {
    return this.#outstanding.last()?.zxid ?? -1;
  }

  push(zxid: Zxid, entry: Uint8Array): void {
    invariant(zxid > (this.#outstanding.last()?.zxid ?? -1), "proposals are made in the order of their zxids");
    assertEntryZxid(entry, zxid, "that is proposed");
    this.#outstanding.push({ zxid, entry });
    this.#bytes += entry.length + ENTRY_BYTES;
  }

  /** The server has all up to `zxid` on disk. */
  ack(id: number, zxid: Zxid): void {
    if (zxid > (this.#acked.get(id) ?? -1)) this.#acked.set(id, zxid);
  }

  /** The last that the server has on disk, of what was proposed in this term; -1 if it has nothing. */
  ackedBy(id: number): Zxid {
    return this.#acked.get(id) ?? -1;
  }

  /** What that server has acknowledged is worth nothing any more. */
  forget(id: number): void {
    this.#acked.delete(id);
  }

  /** Whether a quorum of every current membership has acknowledged all proposals up to `zxid`. */
  isAcknowledged(zxid: Zxid): boolean {
    this.#candidate = zxid;
    return this.#membership.hasQuorum(this.#hasCandidate);
  }

  /** Takes the first out if it is committed. */
  nextCommitted(): LogEntry | undefined {
    const first = this.#outstanding.at(0);
    if (first === undefined || !this.isAcknowledged(first.zxid)) return undefined;
    this.#bytes -= first.entry.length + ENTRY_BYTES;
    return this.#outstanding.shift();
  }

  [Symbol.iterator](): Iterator<LogEntry> {
    return this.#outstanding[Symbol.iterator]();
  }
}
