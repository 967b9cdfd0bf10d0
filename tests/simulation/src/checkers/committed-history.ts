import { OpCode, type Zxid, zxidCounter, zxidHex } from "@vivarium/core/protocol";
import { type CommittedTxn, isSameTxn } from "./committed-txn.ts";
import { hex, Model } from "./model.ts";
import { type Report, violation } from "./violation.ts";

interface AppliedTxn {
  readonly txn: CommittedTxn;
  readonly after: Zxid | null;
}

/**
 * The single committed history that all servers must agree with, and the tree model derived from it.
 *
 * - Committed prefixes agree: every server applies the same transactions in the same order, without gaps.
 * - Servers at the same zxid have the same digest.
 *
 * @see ServerView for when a server's transactions count as committed.
 */
export class CommittedHistory {
  /** The committed transactions in zxid order. */
  readonly transactions: CommittedTxn[] = [];
  readonly model: Model;
  readonly report: Report;
  /** The transactions whose logged digest the simulator has made wrong. */
  readonly wrongDigests = new Set<Zxid>();
  readonly #indexByZxid = new Map<Zxid, number>();
  /**
   * Transactions that any server has applied, committed or not. Another server may have received them in a snapshot.
   */
  readonly #appliedTxns = new Map<Zxid, AppliedTxn>();
  readonly #onCommitted: (txn: CommittedTxn, server: string) => void;

  constructor(report: Report, onCommitted: (txn: CommittedTxn, server: string) => void = () => {}) {
    this.report = report;
    this.#onCommitted = onCommitted;
    this.model = new Model(report);
  }

  get lastZxid(): Zxid {
    return this.transactions.at(-1)?.zxid ?? 0;
  }

  /** Returns the transaction committed with this zxid, or undefined if there is none. */
  get(zxid: Zxid): CommittedTxn | undefined {
    return this.transactions[this.#indexByZxid.get(zxid) ?? -1];
  }

  /**
   * Whether the zxid identifies a committed state: either a committed transaction, or the start of an epoch (counter
   * 0), which has no transaction.
   */
  isCommitted(zxid: Zxid): boolean {
    return zxidCounter(zxid) === 0 || this.#indexByZxid.has(zxid);
  }

  /** A copy of the history and the model as they were at `zxid`. */
  copyUpTo(zxid: Zxid): CommittedHistory {
    const past = new CommittedHistory(this.report);
    for (const wrong of this.wrongDigests) past.wrongDigests.add(wrong);
    for (const txn of this.transactions) if (txn.zxid <= zxid) past.#append("-", { ...txn });
    return past;
  }

  /**
   * Returns the new history that `vivarium restore` or `vivarium recover` starts from the state at `base`.
   *
   * @param proposed Uncommitted transactions that become part of the new history.
   */
  fork({
    base,
    keepSessions,
    proposed = [],
  }: {
    base: Zxid;
    keepSessions: boolean;
    proposed?: readonly CommittedTxn[];
  }): CommittedHistory {
    const next = this.copyUpTo(base);
    for (const txn of proposed) next.#append("-", txn);
    const last = next.transactions.at(-1);
    if (keepSessions || last === undefined) return next;
    for (const { id, closedAt } of next.model.sessions.values()) {
      if (closedAt !== null) continue;
      const deletedEphemerals = next.model.ephemeralsOf(id);
      next.model.apply({
        ...last,
        zxid: base,
        type: OpCode.closeSession,
        sessionId: id,
        effects: [],
        deletedEphemerals,
      });
      last.digest = null;
    }
    return next;
  }

  /** The transaction that any server has applied under this zxid, committed or not. */
  seen(zxid: Zxid): CommittedTxn | undefined {
    return this.get(zxid) ?? this.#appliedTxns.get(zxid)?.txn;
  }

  /** Returns the highest committed zxid that is not greater than `zxid`, or 0 if there is none. */
  last(zxid: Zxid): Zxid {
    const { transactions } = this;
    let at = transactions.length;
    while (at > 0 && (transactions[at - 1] as CommittedTxn).zxid > zxid) at--;
    return transactions[at - 1]?.zxid ?? 0;
  }

  /** The committed zxid that precedes `zxid`. If `zxid` is not committed yet, the last committed zxid. */
  before(zxid: Zxid): Zxid {
    const index = this.#indexByZxid.get(zxid);
    return index === undefined ? this.lastZxid : (this.transactions[index - 1]?.zxid ?? 0);
  }

  /**
   * Records that a server that is not serving yet applied `txn` after the zxid `after`, or after a snapshot if that is
   * null. The transaction may be uncommitted and lost in a power failure. A standalone server then reuses its zxid.
   */
  recordPending(txn: CommittedTxn, after: Zxid | null): void {
    const existing = this.#appliedTxns.get(txn.zxid);
    if (existing === undefined || existing.after === null || !isSameTxn(existing.txn, txn))
      this.#appliedTxns.set(txn.zxid, { txn, after });
  }

  /** Commits `last` and its predecessors, because a server now serves them to clients. */
  commitUpTo(server: string, last: Zxid): void {
    const chain: CommittedTxn[] = [];
    for (let at = last; at > this.lastZxid;) {
      const seen = this.#appliedTxns.get(at);
      if (seen === undefined) {
        const message = `${server} serves from 0x${zxidHex(last)} on, but no server has applied 0x${zxidHex(at)}`;
        return this.report(violation("committed prefixes agree", message, server));
      }
      chain.push(seen.txn);
      at = seen.after ?? (this.#appliedTxns.has(at - 1) ? at - 1 : this.lastZxid);
    }
    for (const txn of chain.reverse()) this.recordApplied(server, txn, this.lastZxid);
  }

  /** Returns the last zxid, up to `upTo`, after which the tree had this digest. */
  lastZxidWithDigest(digest: bigint, upTo: Zxid): Zxid {
    const committed = this.last(upTo);
    if (this.get(committed)?.digest === digest) return committed;
    let latestZxid = committed;
    for (const [zxid, { txn }] of this.#appliedTxns)
      if (zxid <= upTo && zxid > latestZxid && txn.digest === digest) latestZxid = zxid;
    return latestZxid;
  }

  /**
   * Records that a serving server has applied `txn` directly after the transaction `after`, and checks that against the
   * history.
   */
  recordApplied(server: string, txn: CommittedTxn, after: Zxid): void {
    const existing = this.get(txn.zxid);
    const expectedAfter = this.before(txn.zxid);
    if (existing !== undefined && !isSameTxn(existing, txn)) {
      const message = `at 0x${zxidHex(txn.zxid)} ${server} has ${describe(txn)}, and others had ${describe(existing)}`;
      this.report(violation("committed prefixes agree", message, server));
    } else if (after !== expectedAfter) {
      const message = `${server} applied 0x${zxidHex(txn.zxid)} after 0x${zxidHex(after)}, but it comes after 0x${zxidHex(expectedAfter)}`;
      this.report(violation("committed prefixes agree", message, server));
    } else if (existing === undefined) this.#append(server, txn);
    else this.compareDigest(server, txn.zxid, txn.digest);
  }

  #append(server: string, txn: CommittedTxn): void {
    this.#indexByZxid.set(txn.zxid, this.transactions.length);
    this.transactions.push(txn);
    this.model.apply(txn);
    this.#onCommitted(txn, server);
  }

  compareDigest(server: string, zxid: Zxid, digest: bigint | null): void {
    const txn = this.get(zxid);
    if (txn === undefined || digest === null) return;
    txn.digest ??= digest;
    const expected = txn.digest;
    if (expected === digest) return;
    const message = `at 0x${zxidHex(zxid)} ${server} has the digest ${digest}, and others had ${expected}`;
    this.report(violation("equal zxid, equal digest", message, server));
  }
}

function describe({ sessionId, cxid, type }: CommittedTxn): string {
  return `type ${type} of session 0x${hex(sessionId)}, cxid ${cxid}`;
}
