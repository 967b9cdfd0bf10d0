/** Decodes writes that use ClickHouse Keeper's operations 501 to 503, alone or in a multi. */
import { type BorrowedReader, ProtocolError } from "@vivarium/core/jute";
import { ExtendedOp, MultiHeader, OpCode, opName } from "@vivarium/core/protocol";
import { readMultiOp, readWriteOp, type WriteOp } from "../tree/index.ts";

/** One operation of such a write. */
export interface Part {
  /** The op code in the request, which can be one of Apache's. */
  readonly type: number;
  /** The arguments, as the Apache operation with the same layout. The limit of op 503 is in `version`. */
  readonly op: WriteOp;
}

/** The bytes of a MultiHeader that follow its `done` flag. */
const HEADER_ERROR_BYTES = 4;

/**
 * Reads the parts of a multi, or the only part of any other request.
 * @throws ProtocolError if the request is malformed
 */
export function readParts(requestType: number, reader: BorrowedReader): Part[] {
  if (requestType !== OpCode.multi) {
    if (!isKeeperPart(requestType)) throw new ProtocolError(`${opName(requestType)} is not an extended write`);
    return [readPart(requestType, reader)];
  }
  const parts: Part[] = [];
  for (let header = MultiHeader.read(reader); !header.done; header = MultiHeader.read(reader)) {
    parts.push(readPart(header.type, reader));
  }
  return parts;
}

/** @throws ProtocolError if the part is malformed, or if a multi does not allow its type */
export function readPart(type: number, reader: BorrowedReader): Part {
  const layout = type === ExtendedOp.createIfNotExists ? OpCode.create : OpCode.check;
  const op = isKeeperPart(type) ? readWriteOp(layout, reader) : readMultiOp(type, reader);
  if (op.nullPath) throw new ProtocolError(`a null path in ${opName(type)}`);
  return { type, op };
}

export function isKeeperPart(type: number): boolean {
  return type >= ExtendedOp.checkNotExists && type <= ExtendedOp.removeRecursive;
}

/**
 * Whether a multi has one of Keeper's operations. This runs for every multi of a connection that has opted in, so it
 * decodes nothing.
 * @throws ProtocolError if a part before that operation is malformed
 */
export function hasKeeperPart(_type: number, reader: BorrowedReader): boolean {
  for (let type = reader.int(); !reader.bool(); type = reader.int()) {
    if (isKeeperPart(type)) return true;
    reader.skip(HEADER_ERROR_BYTES);
    if (!skipApachePart(type, reader)) break;
  }
  return false;
}

/** Returns false if a multi does not allow this type. */
function skipApachePart(type: number, reader: BorrowedReader): boolean {
  skipBuffer(reader);
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      skipBuffer(reader);
      skipAcl(reader);
      break;
    case OpCode.setData:
      skipBuffer(reader);
      break;
    case OpCode.delete:
    case OpCode.check:
      break;
    default:
      return false;
  }
  // Every record ends with its flags or its version, and a createTTL has its TTL after that.
  reader.skip(type === OpCode.createTTL ? 12 : 4);
  return true;
}

/** Skips a buffer or a string. */
function skipBuffer(reader: BorrowedReader): void {
  reader.skip(Math.max(0, reader.size()));
}

function skipAcl(reader: BorrowedReader): void {
  for (let left = reader.count(); left > 0; left--) {
    reader.int();
    skipBuffer(reader);
    skipBuffer(reader);
  }
}
