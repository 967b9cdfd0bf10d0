/**
 * The transaction that is being made: its entry as far as it is written, and what was found out on the way. There is one
 * at a time; it ends `finished` or `refused`, and the next one begins behind it in the same memory.
 */
import type { Writer } from "@vivarium/core/jute";
import {
  DIGEST_VERSION,
  OpCode,
  TXN_DIGEST_BYTES,
  TXN_HEADER_BYTES,
  type Txn,
  type TxnBody,
  TxnDigest,
  TxnHeader,
  writeTxnBody,
} from "@vivarium/core/protocol";
import { EntryMemory, type Released } from "./entry-memory.ts";
import type { Hints } from "./hints.ts";
import type { TreeDigest } from "./tree-digest.ts";

export interface Prepared {
  readonly txn: Txn;
  /** The whole log entry. Not to be changed; `txn`'s data lies in it. Good until it is released. */
  readonly entry: Uint8Array;
  /** For whoever applies the transaction in this process. */
  readonly hints: Hints | undefined;
  /** Why the request was refused: the error transaction's code, or that of the part of a multi that failed. */
  readonly err: number;
}

/** What an entry is longer than its request at most, not counting lists that grow: those make its memory grow. */
const MARGIN_BYTES = 64 + TXN_HEADER_BYTES + TXN_DIGEST_BYTES;

export class TxnDraft {
  header: TxnHeader = { clientId: 0n, cxid: 0, zxid: 0, time: 0, type: 0 };
  /** About the body, or the part of a multi, that was written last. */
  hints: Hints | undefined = undefined;
  /** Of the ACLs that it has so far, other than the open one. */
  aclBytes = 0;
  readonly #memory: EntryMemory;
  #start = 0;

  constructor(released: Released | undefined) {
    this.#memory = new EntryMemory(released);
  }

  /** Where the body is written. */
  get writer(): Writer {
    return this.#memory.writer;
  }

  begin(header: TxnHeader, requestBytes: number): void {
    this.#memory.reserve(requestBytes + MARGIN_BYTES, header.zxid);
    this.#start = this.writer.length;
    this.header = header;
    this.hints = undefined;
    this.aclBytes = 0;
    TxnHeader.write(this.writer, header);
  }

  write<B extends TxnBody>(body: B): B {
    writeTxnBody(this.writer, body);
    return body;
  }

  /** In place of all that was written, an error transaction. */
  refused(err: number): Prepared {
    const { header, writer } = this;
    writer.truncate(this.#start);
    header.type = OpCode.error;
    TxnHeader.write(writer, header);
    const body = this.write({ type: OpCode.error, err });
    return { txn: { header, body, digest: null }, entry: writer.written(this.#start), hints: undefined, err };
  }

  /**
   * @param treeDigest the tree's digest after this transaction, unless digests are off
   * @param err the error of the part that failed, for a multi of which nothing is done
   */
  finished(body: TxnBody, treeDigest: TreeDigest | null, err: number): Prepared {
    const { header, hints } = this;
    let digest: TxnDigest | null = null;
    if (treeDigest !== null) {
      digest = { version: DIGEST_VERSION, high: treeDigest.high | 0, low: treeDigest.low | 0 };
      TxnDigest.write(this.writer, digest);
    }
    return { txn: { header, body, digest }, entry: this.writer.written(this.#start), hints, err };
  }
}
