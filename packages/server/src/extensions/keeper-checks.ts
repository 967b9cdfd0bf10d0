/** ClickHouse Keeper's CheckNotExists (op 501). */
import { ErrorCode, Perms, pathProblem } from "@vivarium/core/protocol";
import type { Caller, NodeStore, Reads, WriteOp } from "../tree/index.ts";

/** Evaluates a check of an existing node that the caller may read, and returns an ErrorCode. */
export function evaluateCheck(op: WriteOp, actualVersion: number): number {
  return op.version === -1 || op.version === actualVersion ? ErrorCode.NODEEXISTS : ErrorCode.OK;
}

/**
 * Answers a check that is sent outside a multi, and returns an ErrorCode; the reply has no body. Such a check is a read
 * of the local tree, so it works under any leader.
 */
export function answerCheck(op: WriteOp, caller: Caller, nodes: NodeStore, reads: Reads): number {
  const { path } = op;
  if (pathProblem(path) !== undefined) return ErrorCode.BADARGUMENTS;
  const node = nodes.findPath(path);
  const err = reads.checkAccess(node, Perms.READ, caller, { bytes: op.bytes, start: op.pathAt, end: op.pathEnd });
  if (err === ErrorCode.NONODE) return ErrorCode.OK;
  return err || evaluateCheck(op, nodes.stat(node).version);
}
