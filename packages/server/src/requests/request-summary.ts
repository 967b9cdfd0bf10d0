/** The paths and the identity by which rate limits and statistics attribute a request. */
import { type BorrowedReader, peek } from "@vivarium/core/jute";
import { ExtendedMultiReadRequest, ExtendedOp, type Id, MultiRequest, OpCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/index.ts";

const beginsWithPath = new Set<number>([
  OpCode.create,
  OpCode.create2,
  OpCode.createContainer,
  OpCode.createTTL,
  OpCode.delete,
  OpCode.setData,
  OpCode.setACL,
  OpCode.exists,
  OpCode.getData,
  OpCode.getACL,
  OpCode.getChildren,
  OpCode.getChildren2,
  ExtendedOp.listChildren,
  ExtendedOp.listWaiters,
  ExtendedOp.getLifetime,
  ExtendedOp.findChildren,
  OpCode.sync,
  OpCode.addWatch,
  OpCode.checkWatches,
  OpCode.removeWatches,
  OpCode.getEphemerals,
  OpCode.getAllChildrenNumber,
  ExtendedOp.checkNotExists,
  ExtendedOp.createIfNotExists,
  ExtendedOp.removeRecursive,
  ExtendedOp.filteredList,
  ExtendedOp.listWithData,
]);

/** A request, or one part of a multi or multiRead. */
export interface PathOperation {
  readonly type: number;
  readonly path: string;
}

/**
 * The operations in a request. One without a path has "/". `reader` must be at the start of the body and is left there.
 */
export function operationsOf(type: number, reader: BorrowedReader): PathOperation[] {
  // The code that executes the request reports a malformed body.
  const operations = peek(type, reader, readOperations) ?? [];
  return operations.length === 0 ? [{ type, path: "/" }] : operations;
}

function readOperations(type: number, reader: BorrowedReader): PathOperation[] {
  if (beginsWithPath.has(type)) return [{ type, path: reader.ustring() }];
  if (type === OpCode.multi) return MultiRequest.read(reader);
  return type === OpCode.multiRead ? ExtendedMultiReadRequest.read(reader) : [];
}

/** The paths of {@link operationsOf}. */
export function pathsOf(type: number, reader: BorrowedReader): string[] {
  return operationsOf(type, reader).map(({ path }) => path);
}

/** The client's first authenticated identity, or else its IP address. */
export function identityOf({ authInfo }: ClientConnection): Id {
  return authInfo[1] ?? (authInfo[0] as Id);
}

/** Formats an identity as `scheme:name`, without the password hash. */
export function nameOf({ scheme, id }: Id): string {
  return `${scheme}:${scheme === "digest" ? id?.split(":", 1)[0] : id}`;
}
