/**
 * Builds the audit events of a write. The request is decoded on arrival, because its buffer has been reused by the time
 * the result is known. @see AuditHelper
 */
import { type BorrowedReader, peek } from "@vivarium/core/jute";
import {
  type ACL,
  CreateMode,
  CreateRequest,
  CreateTTLRequest,
  DeleteRequest,
  ErrorCode,
  ExtendedOp,
  type Id,
  type MultiOp,
  MultiRequest,
  OpCode,
  opName,
  permsText,
  SetACLRequest,
  SetDataRequest,
} from "@vivarium/core/protocol";
import { PathMap, type TxnResult } from "../../tree/index.ts";
import type { AuditEvent } from "./audit-event.ts";

/** A write in flight, with the identities that its client had when it arrived. */
export interface AuditedRequest {
  readonly write: AuditedWrite;
  readonly authInfo: readonly Id[];
  readonly client: Pick<AuditEvent, "session" | "ip">;
}

/** The audit fields that are known before the result. */
export interface AuditedWrite extends Pick<AuditEvent, "operation" | "znode" | "znodeType" | "acl"> {
  /** For a write that is logged as a multi: the requested node type of each create, by path. */
  readonly types?: PathMap<string>;
}

const typeNames = new Map(Object.entries(CreateMode).map(([name, mode]) => [mode as number, name.toLowerCase()]));

/**
 * Decodes a write, or returns undefined if the request is not audited. `reader` must be at the request body, and its
 * offset is preserved.
 */
export function readAudited(type: number, reader: BorrowedReader): AuditedWrite | undefined {
  // The request handler reports a malformed request.
  return peek(type, reader, read);
}

function read(type: number, reader: BorrowedReader): AuditedWrite | undefined {
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
      return auditedCreate(CreateRequest.read(reader));
    case OpCode.createTTL:
      return auditedCreate(CreateTTLRequest.read(reader));
    case OpCode.delete:
      return { operation: "delete", znode: DeleteRequest.read(reader).path };
    case OpCode.setData:
      return { operation: "setData", znode: SetDataRequest.read(reader).path };
    case OpCode.setACL: {
      const { path, acl } = SetACLRequest.read(reader);
      return { operation: "setAcl", znode: path, acl: (acl ?? []).map(aclText).join("") };
    }
    case OpCode.multi:
      return { operation: "multiOperation", types: typesIn(MultiRequest.read(reader)) };
    case ExtendedOp.createIfNotExists: {
      const request = CreateRequest.read(reader);
      return { ...auditedCreate(request), operation: "createIfNotExists", types: typesIn([{ type, ...request }]) };
    }
    case ExtendedOp.removeRecursive:
      return { operation: opName(type), znode: reader.ustring(), types: new PathMap() };
    case OpCode.reconfig:
      return { operation: "reconfig" };
    default:
      return undefined;
  }
}

const auditedCreate = ({ path, flags }: { path: string; flags: number }): AuditedWrite => ({
  operation: "create",
  znode: path,
  znodeType: typeNames.get(flags),
});

function aclText({ perms, id }: ACL): string {
  return `${id.scheme}:${id.id}:${permsText(perms)}`;
}

/** Returns the node type of each create in a multi. TTL nodes are omitted, as in Apache ZooKeeper. */
function typesIn(ops: readonly MultiOp[]): PathMap<string> {
  const types = new PathMap<string>();
  for (const op of ops) {
    if (!("flags" in op) || op.type === OpCode.createTTL) continue;
    types.set(op.path, typeNames.get(op.flags) ?? "");
  }
  return types;
}

const operations = new Map<number, string>([
  [OpCode.create, "create"],
  [OpCode.create2, "create"],
  [OpCode.createTTL, "create"],
  [OpCode.createContainer, "create"],
  [OpCode.delete, "delete"],
  [OpCode.setData, "setData"],
]);

/**
 * Returns one event, or for a successful multi one event per operation that changed a node. One of Keeper's writes that
 * was sent alone gets both: an event for the request, then one for each change.
 */
export function eventsOf(write: AuditedWrite, { err, path, results }: TxnResult): AuditEvent[] {
  const { types, ...requested } = write;
  if (types === undefined) {
    return err === ErrorCode.OK
      ? [{ ...requested, znode: path ?? requested.znode, result: "success" }]
      : [{ ...requested, result: "failure" }];
  }
  if (err !== ErrorCode.OK || results === undefined || results.some((part) => part.err !== ErrorCode.OK)) {
    return [{ ...requested, result: "failure" }];
  }
  const changes = results.flatMap((part): AuditEvent[] => {
    const operation = operations.get(part.type);
    if (operation === undefined) return [];
    const znodeType = operation === "create" ? types.get(part.path ?? "") : undefined;
    return [{ operation, znode: part.path, znodeType, result: "success" }];
  });
  return requested.znode === undefined ? changes : [{ ...requested, result: "success" }, ...changes];
}
