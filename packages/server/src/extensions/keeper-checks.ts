/** ClickHouse Keeper's checks: CheckNotExists (op 501) and CheckStat (op 504). */
import type { BorrowedReader } from "@vivarium/core/jute";
import { ErrorCode, Perms, pathProblem, type Stat } from "@vivarium/core/protocol";
import { type AuthRegistry, type Caller, type DataTree, NONE } from "../tree/index.ts";
import { type Part, readPart } from "./keeper-request.ts";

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

/** Answers the checks that are sent outside a multi. They are reads of the local tree, so they work under any leader. */
export class KeeperChecks {
  readonly #tree: DataTree;
  readonly #auth: AuthRegistry;

  constructor({ tree, auth }: { tree: DataTree; auth: AuthRegistry }) {
    this.#tree = tree;
    this.#auth = auth;
  }

  /**
   * Returns an ErrorCode. The reply has no body.
   * @throws ProtocolError if the request is malformed
   */
  check(type: number, { authInfo }: Caller, reader: BorrowedReader): number {
    const { nodes, acls, roles } = this.#tree;
    const part = readPart(type, reader);
    const { path } = part.op;
    if (pathProblem(path) !== undefined) return ErrorCode.BADARGUMENTS;
    const node = nodes.findPath(path);
    if (node === NONE) return evaluateCheck(part, null);
    if (!this.#auth.checkACL(acls.get(nodes.aclId(node)), Perms.READ, authInfo)) return ErrorCode.NOAUTH;
    if (roles !== null && !this.#auth.checkRoles(roles, path, Perms.READ, authInfo)) return ErrorCode.NOAUTH;
    return evaluateCheck(part, nodes.stat(node));
  }
}
