import { Writer } from "@vivarium/core/jute";
import { ErrorCode, OPEN_ACL_UNSAFE, OpCode, type TxnBody, writeTxnBody } from "@vivarium/core/protocol";

export interface TxnForms {
  readonly type: number;
  /** The encoded bodies, all of which mean the same. */
  readonly bodies: readonly [Uint8Array, Uint8Array];
}

function encoded(body: TxnBody): Buffer {
  const writer = new Writer();
  writeTxnBody(writer, body);
  return Buffer.from(writer.copy());
}

const CREATE = {
  type: OpCode.create,
  path: "/n",
  data: null,
  acl: OPEN_ACL_UNSAFE,
  ephemeral: false,
  parentCVersion: 1,
} as const;

function failedMulti(): TxnForms {
  const original = encoded({ type: OpCode.multi, txns: [CREATE, { type: OpCode.error, err: ErrorCode.NONODE }] });
  const applied = Buffer.from(original);
  // The type of the first operation follows the count. Its bytes stay.
  applied.writeInt32BE(OpCode.error, 4);
  return { type: OpCode.multi, bodies: [original, applied] };
}

function withSurrogates(bodyWith: (acl: { perms: number; id: { scheme: string; id: string } }[]) => TxnBody): TxnForms {
  const body = bodyWith([{ perms: 31, id: { scheme: "digest", id: "\ufffd\ufffd:x" } }]);
  const original = encoded(body);
  original.write("eda0bdedb880", original.indexOf("\ufffd"), "hex");
  return { type: body.type, bodies: [original, encoded(body)] };
}

const oldCreate = encoded({ ...CREATE, parentCVersion: -1 });

export const FAILED_MULTI = failedMulti();

/** Transactions that Apache ZooKeeper's members can log with different bytes. */
export const TXN_FORMS: Record<string, TxnForms> = {
  "a failed multi": FAILED_MULTI,
  "a create of ZooKeeper 3.3": { type: OpCode.create, bodies: [oldCreate.subarray(0, -4), oldCreate] },
  "a create with an emoji in its ACL": withSurrogates((acl) => ({ ...CREATE, acl })),
  "a multi with an emoji in an ACL": withSurrogates((acl) => ({ type: OpCode.multi, txns: [{ ...CREATE, acl }] })),
};
