/** Decodes write requests from the wire format. */
import { type BorrowedBytes, type BorrowedReader, ProtocolError } from "@vivarium/core/jute";
import {
  type ACL,
  CreateMode,
  type Id,
  isCreateMode,
  isEphemeral,
  isTtl,
  MultiHeader,
  OpCode,
  opName,
  readAcl,
} from "@vivarium/core/protocol";

/** A write from the request pipeline. `reader` holds the request record. */
export interface WriteRequest {
  /** 0 for requests that the server itself issues. */
  readonly sessionId: bigint;
  /** The client's xid; 0 for requests that the server itself issues. */
  readonly cxid: number;
  /** One of OpCode. */
  readonly type: number;
  readonly authInfo: readonly Id[];
  readonly reader: BorrowedReader;
}

/** One operation, alone or in a multi. Fields that do not apply to its type are 0, null or empty. */
export interface WriteOp {
  readonly type: number;
  readonly path: string;
  /** True if the path was null, which still decodes. `path` is then empty. */
  readonly nullPath: boolean;
  /** The encoded path is bytes[pathAt, pathEnd). */
  readonly bytes: BorrowedBytes;
  readonly pathAt: number;
  readonly pathEnd: number;
  /** Borrowed from the request's memory (zero-copy). */
  readonly data: BorrowedBytes | null;
  readonly acl: ACL[];
  readonly flags: number;
  readonly ttlMs: number;
  /** The version expected, -1 for any. */
  readonly version: number;
}

const LENGTH_BYTES = 4;
const NO_ACL: ACL[] = [];
const NO_DATA: BorrowedBytes | null = null;
/** The TTL of a create whose record has none. */
const NO_TTL = -1;

/** Whether a request of this type is one operation, which `readWriteOp` reads. */
export function isSingleWrite(type: number): boolean {
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
    case OpCode.delete:
    case OpCode.deleteContainer:
    case OpCode.setData:
    case OpCode.setACL:
      return true;
    default:
      return false;
  }
}

/** @throws ProtocolError */
export function readWriteOp(type: number, reader: BorrowedReader): WriteOp {
  const { bytes } = reader;
  const pathAt = reader.offset + LENGTH_BYTES;
  const nullablePath = reader.nullableUstring();
  const pathEnd = reader.offset;
  // All types share one object shape, which keeps the validation code monomorphic.
  const op = {
    type,
    path: nullablePath ?? "",
    nullPath: nullablePath === null,
    bytes,
    pathAt,
    pathEnd,
    data: NO_DATA,
    acl: NO_ACL,
    flags: 0,
    ttlMs: 0,
    version: 0,
  };
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      op.data = reader.bufferView();
      op.acl = readAcl(reader);
      op.flags = reader.int();
      op.ttlMs = type === OpCode.createTTL ? Number(reader.long()) : NO_TTL;
      return op;
    case OpCode.setData:
      op.data = reader.bufferView();
      op.version = reader.int();
      return op;
    case OpCode.setACL:
      op.acl = readAcl(reader);
      op.version = reader.int();
      return op;
    case OpCode.delete:
    case OpCode.check:
      op.version = reader.int();
      return op;
    case OpCode.deleteContainer:
      op.version = -1;
      return op;
    default:
      throw new ProtocolError(`${opName(type)} is not a write`);
  }
}

/**
 * Reads the next operation of a multi, or returns null at its end.
 * @throws ProtocolError if the request is malformed or has an operation that a multi does not allow
 */
export function readNextMultiOp(reader: BorrowedReader): WriteOp | null {
  const header = MultiHeader.read(reader);
  if (header.done) return null;
  const op = readMultiOp(header.type, reader);
  if (op.nullPath) throw new ProtocolError("a null path in a multi");
  return op;
}

/** @throws ProtocolError if the operation is malformed, or if a multi does not allow it */
export function readMultiOp(type: number, reader: BorrowedReader): WriteOp {
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer: {
      const op = readWriteOp(type, reader);
      if (!isCreateMode(op.flags) || isTtl(op.flags)) {
        throw new ProtocolError(`${opName(type)} in a multi cannot have the flags ${op.flags}`);
      }
      return op.flags === CreateMode.CONTAINER ? { ...op, type: OpCode.createContainer } : op;
    }
    case OpCode.createTTL:
      return withTypeFromFlags(readWriteOp(type, reader));
    case OpCode.delete:
    case OpCode.setData:
    case OpCode.check:
      return readWriteOp(type, reader);
    default:
      throw new ProtocolError(`${opName(type)} cannot be part of a multi`);
  }
}

/** In a multi, the flags rather than the op code determine the type of a createTTL. @see Op.create */
function withTypeFromFlags(op: WriteOp): WriteOp {
  if (isTtl(op.flags)) return op;
  const type = op.flags === CreateMode.CONTAINER ? OpCode.createContainer : OpCode.create;
  return { ...op, type, ttlMs: NO_TTL };
}

/**
 * Whether the request creates an ephemeral node, alone or in a multi. Returns false if it cannot be decoded. The
 * reader's position is unchanged.
 */
export function createsEphemeral(type: number, reader: BorrowedReader): boolean {
  if (!isPlainCreate(type) && type !== OpCode.multi) return false;
  const at = reader.offset;
  try {
    if (type !== OpCode.multi) return isEphemeralCreate(readWriteOp(type, reader));
    let isFound = false;
    for (let op = readNextMultiOp(reader); op !== null; op = readNextMultiOp(reader)) isFound ||= isEphemeralCreate(op);
    return isFound;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  } finally {
    reader.offset = at;
  }
}

function isEphemeralCreate({ type, flags }: WriteOp): boolean {
  return isPlainCreate(type) && isEphemeral(flags);
}

function isPlainCreate(type: number): boolean {
  return type === OpCode.create || type === OpCode.create2;
}
