import { ErrorCode, OpCode, type TxnBody } from "@vivarium/core/protocol";
import type { DataTree } from "../data-tree.ts";
import type { Hints } from "../hints.ts";
import { NONE } from "../store/node-store.ts";
import type { ChangeRecords } from "./change-records.ts";
import type { TxnDraft } from "./txn-draft.ts";
import type { WriteOp, WriteRequest } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";
import type { WriteValidator } from "./write-validator.ts";

/** The state of `Prepare` against which a request is validated, and the transaction that it is writing. */
export interface PrepareContext {
  readonly tree: DataTree;
  readonly rules: WriteRules;
  readonly records: ChangeRecords;
  readonly validator: WriteValidator;
  readonly draft: TxnDraft;
}

/**
 * Builds the body of one multi transaction. Each operation sees the changes of the earlier ones. The draft ends with
 * `finish`, or with `rollback` or `fail`, which revert all of its changes.
 */
export class MultiDraft {
  readonly #context: PrepareContext;
  readonly #request: WriteRequest;
  readonly #bodyStart: number;
  readonly #txns: TxnBody[] = [];
  readonly #hints: (Hints | undefined)[] = [];

  constructor(context: PrepareContext, request: WriteRequest) {
    this.#context = context;
    this.#request = request;
    // `finish` writes the number of operations here.
    this.#bodyStart = context.draft.writer.claim(4);
    context.records.begin();
    this.beginPart(0);
  }

  /** Attributes the following operations to the part of the request at `index`. */
  beginPart(index: number): void {
    this.#context.validator.quotas.part = index;
  }

  /** Call after the last operation, if all have succeeded. Returns the failure if their net effect exceeds a quota. */
  checkQuotas(): { failedAt: number; err: number } | undefined {
    const { validator, draft } = this.#context;
    const failedAt = validator.quotas.judgeMulti(draft.header.zxid);
    return failedAt === undefined ? undefined : { failedAt, err: ErrorCode.QUOTAEXCEEDED };
  }

  /** Validates an operation and appends it. Returns an ErrorCode. After an error, the draft cannot be finished. */
  perform(op: WriteOp): number {
    const { draft, validator } = this.#context;
    const sizeAt = this.#beginOperation(op.type, op.path);
    const body = validator.perform(op, this.#request, draft);
    if (typeof body === "number") return body;
    this.#endOperation(body, sizeAt);
    return ErrorCode.OK;
  }

  /** Appends a check without validating it. Applying a check has no effect, even if its node does not exist. */
  appendPlaceholder(path: string): void {
    const sizeAt = this.#beginOperation(OpCode.check, path);
    this.#endOperation(this.#context.draft.write({ type: OpCode.check, path, version: -1 }), sizeAt);
  }

  #beginOperation(type: number, path: string): number {
    const { tree, draft } = this.#context;
    tree.txnWork.addText(path.length);
    draft.hints = undefined;
    draft.writer.int(type);
    return draft.writer.claim(4);
  }

  #endOperation(body: TxnBody, sizeAt: number): void {
    const { draft } = this.#context;
    draft.writer.setSize(sizeAt);
    this.#txns.push(body);
    this.#hints.push(draft.hints);
  }

  finish(): TxnBody {
    const { draft, records } = this.#context;
    records.commit();
    draft.writer.setInt(this.#bodyStart, this.#txns.length);
    draft.hints = { node: NONE, removals: 0, prefixCrc: 0, digest: 0, parentDigest: 0, parts: this.#hints };
    return { type: OpCode.multi, txns: this.#txns };
  }

  rollback(): void {
    const { draft, records, validator } = this.#context;
    records.rollback(draft.header.zxid);
    validator.rollback(draft.header.zxid);
    draft.writer.truncate(this.#bodyStart);
    draft.hints = undefined;
  }

  /**
   * Rolls back and writes one error for each part of the request: OK before the failed part, and RUNTIMEINCONSISTENCY
   * after it. A marshalling error fails the whole request instead, and is returned as an ErrorCode.
   */
  fail({ partCount, failedAt, err }: { partCount: number; failedAt: number; err: number }): TxnBody | number {
    this.rollback();
    if (err === ErrorCode.MARSHALLINGERROR) return err;
    const txns = Array.from({ length: partCount }, (_, i): TxnBody => {
      if (i === failedAt) return { type: OpCode.error, err };
      return { type: OpCode.error, err: i < failedAt ? ErrorCode.OK : ErrorCode.RUNTIMEINCONSISTENCY };
    });
    return this.#context.draft.write({ type: OpCode.multi, txns });
  }
}
