import { ErrorCode, isStreamBoundary, OpCode, type TxnBody } from "@vivarium/core/protocol";

/**
 * Whether a transaction is an admitted write of its session's stream, provided that the session has one. The others are
 * session transactions, stream boundaries and the fence's refusals.
 */
export function isStreamWrite(body: TxnBody): boolean {
  if (body.type !== OpCode.error) return body.type !== OpCode.createSession && body.type !== OpCode.closeSession;
  return body.err !== ErrorCode.SESSIONMOVED && body.err !== ErrorCode.SESSIONEXPIRED && !isStreamBoundary(body.err);
}
