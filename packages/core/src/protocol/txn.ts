/**
 * Transactions. The leader turns each write request into a transaction, which is logged and sent to the followers.
 *
 *   entry = TxnHeader | body (depends on the type) | optional TxnDigest
 *
 * A body describes the change and contains no conditions, so every server applies it identically.
 *
 * @see zookeeper.jute package txn; SerializeUtils for the legacy formats that must still be read
 */
import { unreachable } from "../base/index.ts";
import {
  type Borrowed,
  bool,
  bufferView,
  type Codec,
  handWritten,
  type Infer,
  int,
  long,
  number,
  ProtocolError,
  type Reader,
  record,
  ustring,
  vector,
  type Writer,
} from "../jute/index.ts";
import { ACL, readAcl, writeAcl } from "./acl.ts";
import { OpCode, opName } from "./op-code.ts";
import { pathList } from "./path-list.ts";

export const TxnHeader = handWritten(
  {
    /** The session that sent the request; 0 if the server generated the transaction. */
    clientId: long,
    /** The client's xid; 0 if the server generated the transaction. */
    cxid: int,
    zxid: number,
    /**
     * The transaction's time, in milliseconds since 1970 by the leader's clock. Servers use this time, never their own
     * clock, when they apply the transaction.
     */
    time: number,
    type: int,
  },
  {
    write(writer, { clientId, cxid, zxid, time, type }) {
      writer.reserve(TXN_HEADER_BYTES);
      writer.long(clientId);
      writer.int(cxid);
      writer.number(zxid);
      writer.number(time);
      writer.int(type);
    },
    read(reader) {
      const clientId = reader.long();
      const cxid = reader.int();
      const zxid = reader.number();
      const time = reader.number();
      return { clientId, cxid, zxid, time, type: reader.int() };
    },
  },
);
export type TxnHeader = Infer<typeof TxnHeader>;
export const TXN_HEADER_BYTES = 32;

/** The offset of the zxid in an encoded header, where it follows the session ID and the cxid. */
const ZXID_OFFSET = 12;

/** The zxid in the header of an encoded transaction, or -1 if it is too short to have a header. Allocates nothing. */
export function entryZxid(entry: Uint8Array): number {
  if (entry.length < TXN_HEADER_BYTES) return -1;
  return uint32At(entry, ZXID_OFFSET) * 2 ** 32 + uint32At(entry, ZXID_OFFSET + 4);
}

/** Reads a big-endian unsigned integer without the allocation of a DataView. */
function uint32At(bytes: Uint8Array, offset: number): number {
  const high = ((bytes[offset] as number) << 8) | (bytes[offset + 1] as number);
  const low = ((bytes[offset + 2] as number) << 8) | (bytes[offset + 3] as number);
  return ((high << 16) | low) >>> 0;
}

/**
 * Asserts that an encoded transaction has the expected zxid. This fails if its pooled memory was reused too early.
 *
 * @param use what is done with the entry, for the message: "appended to the log"
 * @throws InvariantError
 */
export function assertEntryZxid(entry: Uint8Array, zxid: number, use: string): void {
  const actual = entryZxid(entry);
  if (actual === zxid) return;
  const actualText = actual === -1 ? `it has only ${entry.length} bytes` : `its header says 0x${actual.toString(16)}`;
  unreachable(`an entry ${use} carries its zxid: expected 0x${zxid.toString(16)}, but ${actualText}`);
}

/** The tree's digest after a transaction (digest version 2): a 64-bit integer as two signed 32-bit halves. */
export const TxnDigest = handWritten(
  { version: int, high: int, low: int },
  {
    write(writer, { version, high, low }) {
      writer.int(version);
      writer.int(high);
      writer.int(low);
    },
    read(reader) {
      const version = reader.int();
      const high = reader.int();
      return { version, high, low: reader.int() };
    },
  },
);
export type TxnDigest = Infer<typeof TxnDigest>;
export const DIGEST_VERSION = 2;
export const TXN_DIGEST_BYTES = 12;

/** Converts a digest to a signed 64-bit integer. */
export function digestToBigInt({ high, low }: { high: number; low: number }): bigint {
  return BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low >>> 0));
}

/** Converts a 64-bit integer to a version 2 digest. */
export function digestFromBigInt(value: bigint): TxnDigest {
  const [high, low] = [Number(BigInt.asIntN(32, value >> 32n)), Number(BigInt.asIntN(32, value))];
  return { version: DIGEST_VERSION, high, low };
}

const CreateSessionBody = record({ timeOut: int });
const CloseSessionBody = record({ paths2Delete: pathList });
const CreateBodyV0 = record({ path: ustring, data: bufferView, acl: vector(ACL), ephemeral: bool });
const CreateBody = handWritten(
  { ...CreateBodyV0.fields, parentCVersion: int },
  {
    write(writer, { path, data, acl, ephemeral, parentCVersion }) {
      writer.ustring(path);
      writer.buffer(data);
      writeAcl(writer, acl);
      writer.bool(ephemeral);
      writer.int(parentCVersion);
    },
    read(reader) {
      const path = reader.ustring();
      const data = reader.bufferView();
      const acl = readAcl(reader);
      const ephemeral = reader.bool();
      return { path, data, acl, ephemeral, parentCVersion: reader.int() };
    },
  },
);
const CreateContainerBody = record({ path: ustring, data: bufferView, acl: vector(ACL), parentCVersion: int });
const CreateTTLBody = record({ ...CreateContainerBody.fields, ttl: number });
const DeleteBody = record({ path: ustring });
const SetDataBody = handWritten(
  { path: ustring, data: bufferView, version: int },
  {
    write(writer, { path, data, version }) {
      writer.ustring(path);
      writer.buffer(data);
      writer.int(version);
    },
    read(reader) {
      const path = reader.ustring();
      const data = reader.bufferView();
      return { path, data, version: reader.int() };
    },
  },
);
const SetACLBody = record({ path: ustring, acl: vector(ACL), version: int });
const CheckVersionBody = record({ path: ustring, version: int });
const ErrorBody = record({ err: int });

/** The records with hand-written codecs, exported for the test that compares those codecs with their schemas. */
export const handWrittenRecords = { TxnHeader, TxnDigest, CreateBody, SetDataBody };

export type CreateSessionTxn = { type: typeof OpCode.createSession } & Infer<typeof CreateSessionBody>;
export type CloseSessionTxn = { type: typeof OpCode.closeSession } & Infer<typeof CloseSessionBody>;
/** `parentCVersion` is the parent's new count of creates, or -1 to increment it (logs older than 3.4). */
export type CreateTxn = { type: typeof OpCode.create | typeof OpCode.create2 } & Infer<typeof CreateBody>;
export type CreateContainerTxn = { type: typeof OpCode.createContainer } & Infer<typeof CreateContainerBody>;
export type CreateTTLTxn = { type: typeof OpCode.createTTL } & Infer<typeof CreateTTLBody>;
export type DeleteTxn = { type: typeof OpCode.delete | typeof OpCode.deleteContainer } & Infer<typeof DeleteBody>;
/** `version` is the node's version after the change. */
export type SetDataTxn = { type: typeof OpCode.setData | typeof OpCode.reconfig } & Infer<typeof SetDataBody>;
/** `version` is the new aversion. */
export type SetACLTxn = { type: typeof OpCode.setACL } & Infer<typeof SetACLBody>;
export type CheckVersionTxn = { type: typeof OpCode.check } & Infer<typeof CheckVersionBody>;
export type ErrorTxn = { type: typeof OpCode.error } & Infer<typeof ErrorBody>;
export type MultiTxn = { type: typeof OpCode.multi; txns: TxnBody[] };

export type TxnBody =
  | CreateSessionTxn
  | CloseSessionTxn
  | CreateTxn
  | CreateContainerTxn
  | CreateTTLTxn
  | DeleteTxn
  | SetDataTxn
  | SetACLTxn
  | CheckVersionTxn
  | ErrorTxn
  | MultiTxn;

export interface Txn {
  header: TxnHeader;
  body: TxnBody;
  /** The tree's digest after this transaction, or null if the server that wrote it computed none. */
  digest: TxnDigest | null;
}

// biome-ignore lint/suspicious/noExplicitAny: TxnBody restores the type of each entry.
const bodies: Record<number, Codec<any>> = {
  [OpCode.createSession]: CreateSessionBody,
  [OpCode.closeSession]: CloseSessionBody,
  [OpCode.create]: CreateBody,
  [OpCode.create2]: CreateBody,
  [OpCode.createContainer]: CreateContainerBody,
  [OpCode.createTTL]: CreateTTLBody,
  [OpCode.delete]: DeleteBody,
  [OpCode.deleteContainer]: DeleteBody,
  [OpCode.setData]: SetDataBody,
  [OpCode.reconfig]: SetDataBody,
  [OpCode.setACL]: SetACLBody,
  [OpCode.check]: CheckVersionBody,
  [OpCode.error]: ErrorBody,
};

function bodyCodec(type: number): Codec<unknown> {
  const codec = bodies[type];
  if (codec === undefined) throw new ProtocolError(`a transaction of unknown type: ${opName(type)}`);
  return codec;
}

export function writeTxnBody(writer: Writer, body: Borrowed<TxnBody>): void {
  if (body.type !== OpCode.multi) {
    bodyCodec(body.type).write(writer, body);
    return;
  }
  writer.int(body.txns.length);
  for (const txn of body.txns) {
    writer.int(txn.type);
    const sizeAt = writer.claim(4);
    writeTxnBody(writer, txn);
    writer.setSize(sizeAt);
  }
}

export function writeTxn(writer: Writer, txn: Txn): void {
  TxnHeader.write(writer, txn.header);
  writeTxnBody(writer, txn.body);
  if (txn.digest !== null) TxnDigest.write(writer, txn.digest);
}

/**
 * Reads a complete log entry. The reader's range must end where the entry ends. Node data in the result is a zero-copy
 * view of the reader's memory, so the caller must copy it to apply or keep the transaction.
 */
export function readTxn(reader: Reader): Txn {
  const header = TxnHeader.read(reader);
  const body = readTxnBody(reader, header.type);
  switch (reader.remaining) {
    case 0:
      return { header, body, digest: null };
    case TXN_DIGEST_BYTES:
      return { header, body, digest: TxnDigest.read(reader) };
    default:
      throw new ProtocolError(`${reader.remaining} bytes left over after a ${opName(header.type)} transaction`);
  }
}

function readTxnBody(reader: Reader, type: number): TxnBody {
  switch (type) {
    case OpCode.multi:
      return readMultiTxn(reader);
    case OpCode.closeSession:
      return readCloseSession(reader);
    case OpCode.create:
      return readCreate(reader);
    case OpCode.setData:
      return readSetData(reader);
    default:
      return { type, ...(bodyCodec(type).read(reader) as object) } as TxnBody;
  }
}

function readMultiTxn(reader: Reader): MultiTxn {
  const txns: TxnBody[] = [];
  for (let left = reader.count(); left > 0; left--) {
    const type = reader.int();
    // No server writes this. Reading it would take stack for each level.
    if (type === OpCode.multi) throw new ProtocolError("a multi transaction contains another multi");
    const size = reader.size();
    const outerEnd = reader.end;
    reader.end = reader.offset + Math.max(size, 0);
    const innerEnd = reader.end;
    txns.push(readTxnBody(reader, type));
    reader.offset = innerEnd;
    reader.end = outerEnd;
  }
  return { type: OpCode.multi, txns };
}

/**
 * Reads the body of a closeSession transaction. Servers before 3.6, and those with closeSessionTxn.enabled=false, write
 * no body but may write a digest, which starts with the digest version, 2. As a body, those 12 bytes would be two empty
 * paths, which is impossible, so they are read as a digest.
 */
function readCloseSession(reader: Reader): CloseSessionTxn {
  const type = OpCode.closeSession;
  const digestOnly = reader.remaining === TXN_DIGEST_BYTES && reader.view.getInt32(reader.offset) === DIGEST_VERSION;
  if (reader.remaining === 0 || digestOnly) return { type, paths2Delete: [] };
  return { type, ...CloseSessionBody.read(reader) };
}

function readSetData(reader: Reader): SetDataTxn {
  const { path, data, version } = SetDataBody.read(reader);
  return { type: OpCode.setData, path, data, version };
}

/** Reads the body of a create transaction. Logs from ZooKeeper 3.3 and earlier have no parentCVersion and no digest. */
function readCreate(reader: Reader): CreateTxn {
  const path = reader.ustring();
  const data = reader.bufferView();
  const acl = readAcl(reader);
  const ephemeral = reader.bool();
  const parentCVersion = reader.remaining === 0 ? -1 : reader.int();
  return { type: OpCode.create, path, data, acl, ephemeral, parentCVersion };
}
