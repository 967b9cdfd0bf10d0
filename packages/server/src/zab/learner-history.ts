import { Fifo, internalSizes, invariant, unreachable } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import { entryZxid, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type CommittedLog, isSuccessor } from "./committed-log.ts";
import type { LearnerOutput } from "./learner-io.ts";

/** A slice of a sync ends with the transaction that brings it to this size. */
const SLICE_BYTES = 1 << 20;

/** A received transaction is kept as the output that logs it. */
type Append = Extract<LearnerOutput, { type: "append" }>;

/**
 * The transactions that a learner has received and not yet delivered to the tree, oldest first. A prefix of them is
 * logged.
 *
 *   delivered │ committed │ proposed
 *
 * Each PROPOSAL must directly follow the previous one, and each COMMIT must be for the oldest uncommitted proposal. Any
 * other order means that a packet from the leader was lost. Only a cumulative COMMIT may be for a later proposal.
 */
export class LearnerHistory {
  readonly #log: CommittedLog;
  #pending = new Fifo<Append>();
  /** The designated leader of each committed reconfiguration that is not delivered yet. */
  readonly #leaders = new Map<Zxid, number>();
  #committedCount = 0;
  #loggedCount = 0;
  #last: Zxid;
  #delivered: Zxid;
  /** The last transaction that was committed before its COMMIT arrived, or -1. */
  #lastEarlyCommit: Zxid = -1;

  constructor(last: Zxid, log: CommittedLog) {
    this.#log = log;
    this.#last = last;
    this.#delivered = last;
  }

  /** The last transaction that was delivered. */
  get delivered(): Zxid {
    return this.#delivered;
  }

  /** Whether a reconfiguration is committed and not delivered yet. */
  get hasUndeliveredChange(): boolean {
    return this.#leaders.size > 0;
  }

  /** Whether a committed transaction is not logged yet. */
  get hasUnloggedCommit(): boolean {
    return this.#loggedCount < this.#committedCount;
  }

  /** Restarts the history at `last`, after the tree and the log were replaced. */
  reset(last: Zxid): void {
    this.#pending = new Fifo();
    this.#leaders.clear();
    this.#committedCount = 0;
    this.#loggedCount = 0;
    this.#last = last;
    this.#delivered = last;
    // Reloading the tree from disk may already have refilled the committed log.
    if (this.#log.last !== last) this.#log.reset(last);
  }

  /** @throws ProtocolError if the proposal does not directly follow the previous one (ZOOKEEPER-4925) */
  propose(zxid: Zxid, entry: Uint8Array): void {
    if (!isSuccessor(zxid, this.#last)) {
      throw new ProtocolError(`proposal ${zxidHex(zxid)} does not follow ${zxidHex(this.#last)}`);
    }
    if (entryZxid(entry) !== zxid) {
      throw new ProtocolError(`proposal ${zxidHex(zxid)} does not carry that zxid in its transaction header`);
    }
    this.#last = zxid;
    this.#pending.push({ type: "append", zxid, entry });
  }

  /**
   * Marks the oldest uncommitted proposal as committed.
   *
   * @param designatedLeader the next leader, if the transaction is a reconfiguration
   */
  commit(zxid: Zxid, designatedLeader?: number): void {
    const next = this.#pending.at(this.#committedCount);
    if (next?.zxid !== zxid) {
      const oldest = next === undefined ? "no proposal is pending" : `${zxidHex(next.zxid)} is next`;
      throw new ProtocolError(`received COMMIT of ${zxidHex(zxid)}, but ${oldest}`);
    }
    this.#committedCount++;
    if (designatedLeader !== undefined) this.#leaders.set(zxid, designatedLeader);
  }

  /** Marks all proposals up to and including `zxid` as committed. */
  commitThrough(zxid: Zxid): void {
    if (zxid <= this.#lastEarlyCommit) return;
    while ((this.#pending.at(this.#committedCount + 1)?.zxid ?? Number.POSITIVE_INFINITY) <= zxid) {
      this.#committedCount++;
    }
    this.commit(zxid);
  }

  /** Marks the uncommitted proposals up to and including `zxid` as committed, if there are any. Their COMMIT is ignored. */
  commitEarly(zxid: Zxid): void {
    if (zxid < (this.#pending.at(this.#committedCount)?.zxid ?? Number.POSITIVE_INFINITY)) return;
    this.commitThrough(zxid);
    this.#lastEarlyCommit = zxid;
  }

  /**
   * Emits `append` for the transactions that are not logged yet: one slice of the committed ones, all committed
   * ones, or all.
   * @returns the last appended zxid, or -1 if there was none
   */
  append(scope: "slice" | "committed" | "all", outputs: LearnerOutput[]): Zxid {
    let last = -1;
    let end = scope === "all" ? this.#pending.length : this.#committedCount;
    if (scope === "slice") end = this.#sliceEnd(this.#loggedCount);
    for (; this.#loggedCount < end; this.#loggedCount++) {
      const append = this.#pending.at(this.#loggedCount) ?? unreachable("every logged transaction was proposed");
      outputs.push(append);
      last = append.zxid;
    }
    return last;
  }

  /** The end of the committed transactions, from index `start` on, that one event-loop turn can log or apply. */
  #sliceEnd(start: number): number {
    const limit = Math.min(this.#committedCount, start + internalSizes.learnerSlicePackets);
    let end = start;
    for (let bytes = 0; end < limit && bytes < SLICE_BYTES; end++)
      bytes += (this.#pending.at(end) as Append).entry.length;
    return end;
  }

  /**
   * Emits `commit` for one slice of the committed transactions of a sync.
   * @returns whether all of them are delivered
   */
  deliverSlice(outputs: LearnerOutput[]): boolean {
    this.#deliver(outputs, this.#sliceEnd(0));
    return this.#committedCount === 0;
  }

  /** Emits `commit` for each committed transaction. */
  deliver(outputs: LearnerOutput[]): void {
    this.#deliver(outputs, this.#committedCount);
  }

  #deliver(outputs: LearnerOutput[], count: number): void {
    for (let left = count; left > 0; left--, this.#committedCount--) {
      const { zxid, entry } = this.#pending.shift() ?? unreachable("every committed transaction was proposed");
      this.#loggedCount = Math.max(0, this.#loggedCount - 1);
      invariant(zxid > this.#delivered, "a learner delivers transactions in zxid order");
      this.#delivered = zxid;
      // This includes the transactions of a sync, or the syncs that this server sends later lack them (ZOOKEEPER-4925).
      this.#log.add(zxid, entry);
      const designatedLeader = this.#takeDesignatedLeader(zxid);
      if (designatedLeader === undefined) outputs.push({ type: "commit", zxid, entry });
      else outputs.push({ type: "commit", zxid, entry, designatedLeader });
    }
  }

  #takeDesignatedLeader(zxid: Zxid): number | undefined {
    // The map is nearly always empty, and each lookup would still hash the zxid.
    if (this.#leaders.size === 0) return undefined;
    const leader = this.#leaders.get(zxid);
    this.#leaders.delete(zxid);
    return leader;
  }
}
