import { ErrorCode } from "./error-code.ts";
import { OpCode } from "./op-code.ts";
import type { Txn } from "./txn.ts";

/** The cxid of a resumption's record. No request is forwarded under it. */
export const RESUMPTION_CXID = -1;

/**
 * Whether a transaction records that a client has resumed its session. To Apache ZooKeeper, it is a write that has failed
 * with SESSIONMOVED. See docs/internals/held-connections.md.
 */
export function isResumption({ header, body }: Txn): boolean {
  return body.type === OpCode.error && body.err === ErrorCode.SESSIONMOVED && header.cxid === RESUMPTION_CXID;
}
