/** ClickHouse Keeper's checks: CheckNotExists (op 501) and CheckStat (op 504). */
import { ErrorCode, Perms, pathProblem, type Stat } from "@vivarium/core/protocol";
import { type Caller, NONE, type NodeStore, type Reads } from "../tree/index.ts";
import type { Part } from "./keeper-request.ts";

/**
 * Evaluates a check of a node that the caller may read, and returns an ErrorCode.
 * @param actual the node's Stat as clients see it, or null if the node does not exist
 */
export function evaluateCheck({ op, stat: expected }: Part, actual: Stat | null): number {
  const hasVersion = actual !== null && (op.version === -1 || op.version === actual.version);
  if (expected === null) return hasVersion ? ErrorCode.NODEEXISTS : ErrorCode.OK;
  if (actual === null) return ErrorCode.NONODE;
  const fields = Object.keys(expected) as (keyof Stat)[];
  const hasStat = fields.every((field) => Number(expected[field]) === -1 || expected[field] === actual[field]);
  return hasVersion && hasStat ? ErrorCode.OK : ErrorCode.BADVERSION;
}

/**
 * Answers a check that is sent outside a multi, and returns an ErrorCode; the reply has no body. Such a check is a read
 * of the local tree, so it works under any leader.
 */
export function answerCheck(part: Part, caller: Caller, nodes: NodeStore, reads: Reads): number {
  const { path } = part.op;
  if (pathProblem(path) !== undefined) return ErrorCode.BADARGUMENTS;
  const node = nodes.findPath(path);
  if (node === NONE) return evaluateCheck(part, null);
  return reads.checkAccess(node, Perms.READ, caller) || evaluateCheck(part, nodes.stat(node));
}
