/**
 * Prepares writes that use ClickHouse Keeper's operations 501 to 503. The leader decides what each operation does, and
 * logs the effects as one ordinary multi, which Apache ZooKeeper can apply. An operation without an effect is logged as
 * a check. It must still be committed, because its result may depend on a proposal that is not committed yet.
 *
 * The checks are made in Keeper's order. See docs/internals/protocol-extensions.md.
 */
import {
  CreateMode,
  ErrorCode,
  ExtendedOp,
  isCreateMode,
  isEphemeral,
  isSequential,
  isTtl,
  OpCode,
  Perms,
  PROC_PATH,
  pathProblem,
  TXN_DIGEST_BYTES,
  type TxnBody,
} from "@vivarium/core/protocol";
import {
  type ChangeRecord,
  Kind,
  MultiDraft,
  type PrepareContext,
  type WriteOp,
  type WriteRequest,
} from "../tree/index.ts";
import { evaluateCheck } from "./keeper-checks.ts";
import { isKeeperPart, type Part, readParts } from "./keeper-request.ts";
import { PendingSubtrees } from "./pending-subtrees.ts";

export interface KeeperWriteLimits {
  /** The most nodes that the recursive deletes of one request may remove together. */
  readonly recursiveDeleteMaxNodes: number;
  /** The largest transaction with a recursive delete. Apache cannot read a log that has a much larger one. */
  readonly maxBufferBytes: number;
}

/**
 * Prepares an extendedWrite request. Returns the body of its multi, or the ErrorCode for an error transaction.
 * @throws ProtocolError if the request is malformed; nothing has changed in that case
 */
export function prepareKeeperWrite(
  context: PrepareContext,
  request: WriteRequest,
  limits: KeeperWriteLimits,
): TxnBody | number {
  const requestType = request.reader.int();
  const parts = readParts(requestType, request.reader);
  const multi = new MultiDraft(context, request);
  const failure = new KeeperWrite({ context, request, multi, limits }).performAll(parts) ?? multi.checkQuotas();
  if (failure === undefined) return multi.finish();
  if (requestType === OpCode.multi) return multi.fail({ partCount: parts.length, ...failure });
  multi.rollback();
  return failure.err;
}

/** Performs the parts of one request. Its private methods return an ErrorCode. */
class KeeperWrite {
  readonly #context: PrepareContext;
  readonly #request: WriteRequest;
  readonly #multi: MultiDraft;
  readonly #limits: KeeperWriteLimits;
  #subtrees: PendingSubtrees | undefined;
  /** The nodes that recursive deletes have removed so far. */
  #removedNodes = 0;

  constructor(options: {
    context: PrepareContext;
    request: WriteRequest;
    multi: MultiDraft;
    limits: KeeperWriteLimits;
  }) {
    this.#context = options.context;
    this.#request = options.request;
    this.#multi = options.multi;
    this.#limits = options.limits;
  }

  /** Returns the first failure, if there is one. */
  performAll(parts: readonly Part[]): { failedAt: number; err: number } | undefined {
    let lastRemovalAt = -1;
    for (const [index, part] of parts.entries()) {
      const removedBefore = this.#removedNodes;
      this.#multi.beginPart(index);
      const err = this.#perform(part);
      if (err !== ErrorCode.OK) return { failedAt: index, err };
      if (this.#removedNodes > removedBefore) lastRemovalAt = index;
      // A later part can be the one that exceeds the size, but only a smaller recursive delete makes the request fit.
      if (lastRemovalAt !== -1 && this.#bytesLeft < 0) return { failedAt: lastRemovalAt, err: ErrorCode.NOTEMPTY };
    }
    return undefined;
  }

  get #bytesLeft(): number {
    return this.#limits.maxBufferBytes - TXN_DIGEST_BYTES - this.#context.draft.sizeBytes;
  }

  #perform({ type, op }: Part): number {
    if (!isKeeperPart(type)) return this.#multi.perform(op);
    const sessionError = this.#context.rules.checkSession(this.#request, isEphemeral(op.flags));
    if (sessionError !== ErrorCode.OK) return sessionError;
    if (pathProblem(op.path) !== undefined) return ErrorCode.BADARGUMENTS;
    if (this.#context.validator.isBarred(op.path, this.#request)) return ErrorCode.NOAUTH;
    switch (type) {
      case ExtendedOp.createIfNotExists:
        return this.#createIfNotExists(op);
      case ExtendedOp.removeRecursive:
        return this.#removeRecursive(op);
      default:
        return this.#checkNotExists(op);
    }
  }

  #checkNotExists(op: WriteOp): number {
    const node = this.#context.records.find(op.path);
    if (node === undefined) return this.#placeholder(op);
    if (!this.#allows(node, Perms.READ)) return ErrorCode.NOAUTH;
    return evaluateCheck(op, node.version) || this.#placeholder(op);
  }

  #createIfNotExists(op: WriteOp): number {
    const { records } = this.#context;
    const parent = records.parentOf(op.path);
    if (parent === undefined) return ErrorCode.NONODE;
    if (!this.#allows(parent, Perms.CREATE)) return ErrorCode.NOAUTH;
    if (parent.kind === Kind.ephemeral) return ErrorCode.NOCHILDRENFOREPHEMERALS;
    if (!isCreateMode(op.flags) || isSequential(op.flags) || isTtl(op.flags)) return ErrorCode.BADARGUMENTS;
    if (records.find(op.path) !== undefined) return this.#placeholder(op);
    return this.#multi.perform(op.flags === CreateMode.CONTAINER ? { ...op, type: OpCode.createContainer } : op);
  }

  #removeRecursive(op: WriteOp): number {
    if (op.path === "/" || op.path === PROC_PATH || op.path.startsWith(`${PROC_PATH}/`)) return ErrorCode.BADARGUMENTS;
    if (!this.#parentAllowsDelete(op)) return ErrorCode.NOAUTH;
    const root = this.#context.records.find(op.path);
    if (root === undefined) return this.#placeholder(op);
    const nodesLeft = this.#limits.recursiveDeleteMaxNodes - this.#removedNodes;
    this.#subtrees ??= new PendingSubtrees(this.#context);
    const paths = this.#subtrees.list(root, {
      maxNodes: Math.min(op.version >>> 0, nodesLeft),
      maxPathLength: this.#bytesLeft,
      mayDelete: (node) => this.#allows(node, Perms.DELETE),
    });
    if (typeof paths === "number") return paths;
    // A leaf passes the request's own limit even if that is 0, but it does not pass the server's.
    if (paths.length > nodesLeft) return ErrorCode.NOTEMPTY;
    this.#removedNodes += paths.length;
    for (const path of paths.reverse()) {
      const err = this.#delete(op, path);
      if (err !== ErrorCode.OK) return err;
    }
    return this.#placeholder(op);
  }

  /** A missing parent allows it, because there is nothing to delete. */
  #parentAllowsDelete({ path }: WriteOp): boolean {
    const parent = this.#context.records.parentOf(path);
    return parent === undefined || this.#allows(parent, Perms.DELETE);
  }

  #allows(node: ChangeRecord, perms: number): boolean {
    return this.#context.validator.hasPermission(node, perms, this.#request);
  }

  /** Performs an ordinary delete. It is validated by its `path` alone, not by the encoded path of `op`. */
  #delete(op: WriteOp, path: string): number {
    return this.#multi.perform({ ...op, type: OpCode.delete, path, version: -1 });
  }

  #placeholder({ path }: WriteOp): number {
    this.#multi.appendPlaceholder(path);
    return ErrorCode.OK;
  }
}
