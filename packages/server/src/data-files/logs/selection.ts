import { isResumption, OpCode, type Txn, type TxnBody, type Zxid } from "@vivarium/core/protocol";
import { RESUMPTION, txnName, txnText } from "./txn-text.ts";

/** A transaction filter. An omitted field matches every transaction. */
export interface Selection {
  /** Matches this node and its descendants. */
  readonly path?: string | undefined;
  readonly session?: bigint | undefined;
  readonly fromZxid?: Zxid | undefined;
  readonly toZxid?: Zxid | undefined;
  /** Milliseconds since 1970, by the leader's clock. */
  readonly fromMs?: number | undefined;
  readonly toMs?: number | undefined;
  /**
   * An operation name such as "setData", also matched inside a multi. "create" matches every operation that creates a
   * node.
   */
  readonly op?: string | undefined;
  /** Matched against the transaction's text form. */
  readonly pattern?: RegExp | undefined;
}

export function isSelected(txn: Txn, selection: Selection): boolean {
  const { header, body } = txn;
  const { path, session, op, pattern, fromZxid = 0, toZxid = Number.POSITIVE_INFINITY } = selection;
  const { fromMs = Number.NEGATIVE_INFINITY, toMs = Number.POSITIVE_INFINITY } = selection;
  if (header.zxid < fromZxid || header.zxid > toZxid || header.time < fromMs || header.time > toMs) return false;
  if (session !== undefined && BigInt.asUintN(64, header.clientId) !== session) return false;
  if (op !== undefined && !hasOp(txn, op)) return false;
  if (path !== undefined && !partsOf(body).some((part) => pathsOf(part).some((txnPath) => isBelow(txnPath, path))))
    return false;
  return pattern === undefined || pattern.test(txnText(txn));
}

function hasOp(txn: Txn, op: string): boolean {
  if (isResumption(txn)) return RESUMPTION.startsWith(op);
  return partsOf(txn.body).some(
    (part) => txnName(part).startsWith(op) && (part.type !== OpCode.createSession || op !== "create"),
  );
}

/** Returns the transaction and, for a multi, its operations. */
const partsOf = (body: TxnBody): readonly TxnBody[] => ("txns" in body ? [body, ...body.txns] : [body]);

function pathsOf(body: TxnBody): readonly string[] {
  if ("paths2Delete" in body) return [...body.paths2Delete];
  return "path" in body ? [body.path] : [];
}

/** Whether `path` is `top` or a descendant of it. Both "/" and "" mean the root. */
export const isBelow = (path: string, top: string): boolean =>
  top === "/" || top === "" || path === top || (path.startsWith(top) && path[top.length] === "/");
