import { digestToBigInt, type Txn, type Zxid, zxidCounter, zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "./committed-history.ts";
import { type CommittedTxn, committedFrom } from "./committed-txn.ts";
import { violation } from "./violation.ts";

/** The part of a server's tree that the view needs. */
export interface ObservedTree {
  readonly lastProcessedZxid: Zxid;
  digest(): bigint;
}

export interface ServerViewOptions {
  name: string;
  committedHistory: CommittedHistory;
  nowMs: () => number;
}

/**
 * Observes one server process from start to exit. Its transactions count as committed once it serves clients.
 * Transactions that it replays earlier stay pending until then, and are then compared with the committed history or
 * appended to it.
 */
export class ServerView {
  readonly #name: string;
  readonly #committedHistory: CommittedHistory;
  readonly #nowMs: () => number;
  #tree: ObservedTree | null = null;
  #pending: CommittedTxn[] = [];
  #position: Zxid = 0;
  #serving = false;

  constructor({ name, committedHistory, nowMs }: ServerViewOptions) {
    this.#name = name;
    this.#committedHistory = committedHistory;
    this.#nowMs = nowMs;
  }

  /** The zxid up to which clients of this server see the tree. */
  get position(): Zxid {
    return this.#position;
  }

  recordApplied(txn: Txn, tree: ObservedTree): void {
    const isNew = tree !== this.#tree;
    if (isNew) {
      this.#tree = tree;
      this.#pending = [];
      this.#serving = false;
    }
    if (this.#serving) {
      this.#committedHistory.recordApplied(
        this.#name,
        committedFrom(txn, tree.digest(), this.#nowMs()),
        this.#position,
      );
      this.#position = txn.header.zxid;
      return;
    }
    // The tree's digest is meaningless during replay over a fuzzy snapshot, so use the digest that most transactions
    // carry.
    const digest = this.#committedHistory.wrongDigests.has(txn.header.zxid) ? null : txn.digest;
    const committed = committedFrom(txn, digest === null ? null : digestToBigInt(digest), this.#nowMs());
    this.#committedHistory.recordPending(committed, this.#pending.at(-1)?.zxid ?? (isNew ? null : this.#position));
    this.#pending.push(committed);
  }

  /**
   * Records that the server has started serving clients. It must have every committed transaction up to `requiredUpTo`.
   */
  recordServingStart(tree: ObservedTree, { requiredUpTo }: { requiredUpTo: Zxid }): void {
    const committedHistory = this.#committedHistory;
    const name = this.#name;
    const pending = tree === this.#tree ? this.#pending : [];
    const last = this.#lastOf(tree, pending);
    const required = committedHistory.last(requiredUpTo);
    if (last < required) {
      const message = `${name} serves from 0x${zxidHex(last)} on, but 0x${zxidHex(required)} was committed`;
      committedHistory.report(violation("committed transactions survive", message, name));
      return;
    }
    committedHistory.commitUpTo(name, last);
    this.#comparePending(pending);
    this.#tree = tree;
    this.#pending = [];
    this.#position = last;
    this.#serving = true;
    if (last > 0 && committedHistory.get(last) === undefined) {
      const message = `${name} serves from 0x${zxidHex(last)} on, which was never committed`;
      committedHistory.report(violation("committed prefixes agree", message, name));
    }
    committedHistory.compareDigest(name, last, tree.digest());
  }

  /**
   * Returns the zxid of the last transaction in the tree. This differs from `lastProcessedZxid` at the start of an
   * epoch, whose first zxid belongs to no transaction.
   */
  #lastOf(tree: ObservedTree, pending: readonly CommittedTxn[]): Zxid {
    const { lastProcessedZxid } = tree;
    if (zxidCounter(lastProcessedZxid) > 0) return lastProcessedZxid;
    return pending.at(-1)?.zxid ?? this.#committedHistory.lastZxidWithDigest(tree.digest(), lastProcessedZxid);
  }

  /**
   * Compares the replayed transactions with the committed history. Replay may start at any zxid, depending on the
   * snapshot, but must have no gaps after that.
   */
  #comparePending(pending: readonly CommittedTxn[]): void {
    const committedHistory = this.#committedHistory;
    let after = pending[0] === undefined ? 0 : committedHistory.before(pending[0].zxid);
    for (const txn of pending) {
      committedHistory.recordApplied(this.#name, txn, after);
      after = txn.zxid;
    }
  }

  /** Records that the server has stopped serving. Transactions that it applies from now on are pending again. */
  recordServingStop(): void {
    this.#serving = false;
  }
}
