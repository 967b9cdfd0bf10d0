/** The operations that writers send, and their wire encoding. */
import { type Codec, record } from "@vivarium/core/jute";
import {
  CheckVersionRequest,
  CreateRequest,
  DeleteRequest,
  type MultiOp,
  MultiRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  SetDataRequest,
} from "@vivarium/core/protocol";

export type Change =
  | { kind: "create"; path: string; data: Uint8Array; ephemeral: boolean; sequential: boolean; withStat: boolean }
  | { kind: "setData"; path: string; data: Uint8Array; version: number }
  | { kind: "delete" | "check"; path: string; version: number };

export type Action = Change | { kind: "multi"; changes: Change[] } | { kind: "closeSession" };

/** An operation's zxid. It becomes known from the reply, or from a Stat observed after a crash. */
export interface ZxidRef {
  zxid: number | undefined;
}

export interface Operation {
  readonly action: Action;
  readonly stamp: ZxidRef;
  /** The session that sends the operation and owns any ephemeral znodes that it creates. */
  readonly sessionId: bigint;
}

export interface WireRequest<T> {
  readonly type: number;
  readonly codec: Codec<T>;
  readonly body: T;
}

const EMPTY = record({});
const createFlags = (change: { ephemeral: boolean; sequential: boolean }) =>
  (change.ephemeral ? 1 : 0) + (change.sequential ? 2 : 0);

function multiOp(change: Change): MultiOp {
  switch (change.kind) {
    case "create": {
      const { path, data, withStat } = change;
      const type = withStat ? OpCode.create2 : OpCode.create;
      return { type, path, data, acl: OPEN_ACL_UNSAFE, flags: createFlags(change) };
    }
    case "setData":
      return { type: OpCode.setData, path: change.path, data: change.data, version: change.version };
    case "delete":
      return { type: OpCode.delete, path: change.path, version: change.version };
    case "check":
      return { type: OpCode.check, path: change.path, version: change.version };
  }
}

// biome-ignore lint/suspicious/noExplicitAny: multiOp gives each type the fields of its codec.
const codecs: Record<number, Codec<any>> = {
  [OpCode.create]: CreateRequest,
  [OpCode.create2]: CreateRequest,
  [OpCode.setData]: SetDataRequest,
  [OpCode.delete]: DeleteRequest,
  [OpCode.check]: CheckVersionRequest,
};

/** Returns the request for an action. `check` is valid only inside a multi, and writers use it only there. */
export function wireRequest(action: Action): WireRequest<unknown> {
  if (action.kind === "closeSession") return { type: OpCode.closeSession, codec: EMPTY as Codec<unknown>, body: {} };
  if (action.kind === "multi") {
    return { type: OpCode.multi, codec: MultiRequest as Codec<unknown>, body: action.changes.map(multiOp) };
  }
  const body = multiOp(action);
  return { type: body.type, codec: codecs[body.type] as Codec<unknown>, body };
}
