import type { Borrowed, Writer } from "@vivarium/core/jute";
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
import type { TreeDigest } from "../digest/tree-digest.ts";
import type { Hints } from "../hints.ts";
import { EntryMemory, type Released } from "./entry-memory.ts";

export interface Prepared {
  readonly txn: Txn;
  /** The complete log entry, valid until it is released. Do not modify it, because `txn`'s data references it. */
  readonly entry: Uint8Array;
  /** Passed to `DataTree.apply` in this process. */
  readonly hints: Hints | undefined;
  /** OK, the code of the error transaction, or the code of the failed operation of a multi. */
  readonly err: number;
}

/**
 * The space reserved for an entry beyond the size of its request. It excludes expanded lists, such as ACLs; the writer
 * grows for those.
 */
const MARGIN_BYTES = 64 + TXN_HEADER_BYTES + TXN_DIGEST_BYTES;

/**
 * Builds one transaction at a time: its serialized entry and its hints. Each draft ends with `finished` or `refused`,
 * and the next entry follows it in the same memory.
 */
export class TxnDraft {
  header: TxnHeader = { clientId: 0n, cxid: 0, zxid: 0, time: 0, type: 0 };
  /** The hints for the most recently written body or multi operation. */
  hints: Hints | undefined = undefined;
  /** The total size of the ACLs written so far, excluding the open ACL. */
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

  /** The size of the entry so far. */
  get sizeBytes(): number {
    return this.writer.length - this.#start;
  }

  begin(header: TxnHeader, requestBytes: number): void {
    this.#memory.reserve(requestBytes + MARGIN_BYTES, header.zxid);
    this.#start = this.writer.length;
    this.header = header;
    this.hints = undefined;
    this.aclBytes = 0;
    TxnHeader.write(this.writer, header);
  }

  write<B extends Borrowed<TxnBody>>(body: B): B {
    writeTxnBody(this.writer, body);
    return body;
  }

  /** Replaces everything written so far with an error transaction. */
  refused(err: number): Prepared {
    const { header, writer } = this;
    writer.truncate(this.#start);
    header.type = OpCode.error;
    TxnHeader.write(writer, header);
    const body = this.write({ type: OpCode.error, err });
    return { txn: { header, body, digest: null }, entry: writer.written(this.#start), hints: undefined, err };
  }

  /**
   * @param treeDigest the tree digest after this transaction; null if digests are disabled
   * @param err the error of the failed operation, for a multi that failed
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
