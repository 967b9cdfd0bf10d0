import { ErrorCode, isResumption, OpCode, type Txn, type TxnBody, type Zxid } from "@vivarium/core/protocol";

export type Effect =
  | { readonly kind: "create"; readonly path: string; readonly data: string; readonly owner: bigint }
  | { readonly kind: "setData"; readonly path: string; readonly data: string; readonly version: number }
  | { readonly kind: "delete"; readonly path: string };

/** The parts of a committed transaction that the checkers need. */
export interface CommittedTxn {
  readonly zxid: Zxid;
  readonly sessionId: bigint;
  readonly cxid: number;
  readonly type: number;
  /** The timestamp from the leader's clock. */
  readonly time: number;
  /** The changes to nodes, in order. Empty for failed transactions and those that change no node. */
  readonly effects: readonly Effect[];
  /** The code of an error transaction, or of the part that made a multi fail. Otherwise OK. */
  readonly errorCode: number;
  /** Whether this is the leader's record that the session was resumed, which belongs to no request. */
  readonly isResumption: boolean;
  /** The ephemeral nodes that a closeSession lists for deletion. */
  readonly deletedEphemerals: readonly string[];
  /** The tree digest after this transaction, from the first server that applied it. Null while unknown. */
  digest: bigint | null;
  /** The simulated time at which a server first made the transaction visible to clients. */
  readonly atMs: number;
}

export function committedFrom(txn: Txn, digest: bigint | null, atMs: number): CommittedTxn {
  const { zxid, clientId: sessionId, cxid, type, time } = txn.header;
  const { body } = txn;
  const deletedEphemerals = body.type === OpCode.closeSession ? [...body.paths2Delete] : [];
  const effects = effectsOf(body, sessionId);
  const outcome = { effects, errorCode: errorCodeOf(body), isResumption: isResumption(txn), deletedEphemerals };
  return { zxid, sessionId, cxid, type, time, ...outcome, digest, atMs };
}

function errorCodeOf(body: TxnBody): number {
  if (body.type === OpCode.multi)
    return body.txns.map(errorCodeOf).find((code) => code !== ErrorCode.OK) ?? ErrorCode.OK;
  return body.type === OpCode.error ? body.err : ErrorCode.OK;
}

function effectsOf(body: TxnBody, sessionId: bigint): Effect[] {
  switch (body.type) {
    case OpCode.create:
    case OpCode.create2:
      return [{ kind: "create", path: body.path, data: text(body.data), owner: body.ephemeral ? sessionId : 0n }];
    case OpCode.createContainer:
    case OpCode.createTTL:
      return [{ kind: "create", path: body.path, data: text(body.data), owner: 0n }];
    case OpCode.setData:
      return [{ kind: "setData", path: body.path, data: text(body.data), version: body.version }];
    case OpCode.delete:
    case OpCode.deleteContainer:
      return [{ kind: "delete", path: body.path }];
    case OpCode.multi:
      if (body.txns.some((part) => part.type === OpCode.error)) return [];
      return body.txns.flatMap((part) => effectsOf(part, sessionId));
    default:
      return [];
  }
}

export function text(data: Uint8Array | null): string {
  return data === null ? "" : Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString("latin1");
}

/** Whether two records describe the same transaction. */
export function isSameTxn(a: CommittedTxn, b: CommittedTxn): boolean {
  return (
    a.zxid === b.zxid && a.sessionId === b.sessionId && a.cxid === b.cxid && a.type === b.type && a.time === b.time
  );
}
