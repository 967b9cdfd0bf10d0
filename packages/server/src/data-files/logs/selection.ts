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

/** Returns undefined if a transaction does not match. With `path`, the result has only the operations on that subtree. */
export function selectedPart(txn: Txn, selection: Selection): Txn | undefined {
  const { header } = txn;
  const { path, session, op, pattern, fromZxid = 0, toZxid = Number.POSITIVE_INFINITY } = selection;
  const { fromMs = Number.NEGATIVE_INFINITY, toMs = Number.POSITIVE_INFINITY } = selection;
  if (header.zxid < fromZxid || header.zxid > toZxid || header.time < fromMs || header.time > toMs) return undefined;
  if (session !== undefined && BigInt.asUintN(64, header.clientId) !== session) return undefined;
  const body = path === undefined ? txn.body : partBelow(txn.body, path);
  if (body === undefined) return undefined;
  const part = body === txn.body ? txn : { ...txn, body };
  if (op !== undefined && !hasOp(part, op)) return undefined;
  return pattern === undefined || pattern.test(txnText(part)) ? part : undefined;
}

function hasOp(txn: Txn, op: string): boolean {
  if (isResumption(txn)) return RESUMPTION.startsWith(op);
  return partsOf(txn.body).some(
    (part) => txnName(part).startsWith(op) && (part.type !== OpCode.createSession || op !== "create"),
  );
}

/** Returns the transaction and, for a multi, its operations. */
const partsOf = (body: TxnBody): readonly TxnBody[] => ("txns" in body ? [body, ...body.txns] : [body]);

function partBelow(body: TxnBody, top: string): TxnBody | undefined {
  if ("txns" in body) {
    // Without its errors, a failed multi would look successful.
    const txns = body.txns.filter((part) => "err" in part || partBelow(part, top) !== undefined);
    return txns.every((part) => "err" in part) ? undefined : { ...body, txns };
  }
  if ("paths2Delete" in body) {
    const paths2Delete = [...body.paths2Delete].filter((path) => isBelow(path, top));
    return paths2Delete.length === 0 ? undefined : { ...body, paths2Delete };
  }
  return "path" in body && isBelow(body.path, top) ? body : undefined;
}

/** Whether `path` is `top` or a descendant of it. Both "/" and "" mean the root. */
export const isBelow = (path: string, top: string): boolean =>
  top === "/" || top === "" || path === top || (path.startsWith(top) && path[top.length] === "/");
