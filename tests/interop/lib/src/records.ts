// ZooKeeper's client protocol: op codes, request encoders and response decoders. It shares no code with packages/core.

import { In, Out } from "./jute.ts";

export const op = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getACL: 6,
  setACL: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  deleteContainer: 20,
  createTTL: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  createSession: -10,
  closeSession: -11,
};

export type OpName = keyof typeof op;

export const opName = (code: number): string =>
  Object.entries(op).find(([, value]) => value === code)?.[0] ?? `op ${code}`;

// Strings, buffers and vectors can be null on the wire, and some tests send null on purpose.
type Text = string | null;
type Data = string | Buffer | null;
type Long = bigint | number | string;
type Paths = readonly Text[] | null;

export interface Acl {
  perms: number;
  scheme: Text;
  id: Text;
}

interface PathFields {
  readonly path: Text;
}

interface VersionFields extends PathFields {
  readonly version?: number;
}

interface CreateFields extends PathFields {
  readonly data?: Data;
  readonly acl?: readonly Acl[] | null;
  readonly flags?: number;
}

interface ReconfigFields {
  readonly joining?: Text;
  readonly leaving?: Text;
  readonly newMembers?: Text;
  readonly curConfigId?: Long;
}

interface SetWatchesFields {
  readonly relativeZxid: Long;
  readonly data?: Paths;
  readonly exist?: Paths;
  readonly child?: Paths;
}

/** An operation inside a multi: the name of a request, and its fields. */
export interface MultiOp {
  readonly op: string;
  readonly [field: string]: unknown;
}

export const openAcl: Acl[] = [{ perms: 31, scheme: "world", id: "anyone" }];

const writeAcl = (out: Out, { perms, scheme, id }: Acl) => out.int(perms).string(scheme).string(id);
const writeString = (out: Out, text: Text) => out.string(text);
const readString = (input: In) => input.string();
const readAcl = (input: In): Acl => ({ perms: input.int(), scheme: input.string(), id: input.string() });

const bytesOf = (data: Data) => (data === null || Buffer.isBuffer(data) ? data : Buffer.from(data));

const writeCreate = (out: Out, { path, data = "", acl = openAcl, flags = 0 }: CreateFields) =>
  out.string(path).buffer(bytesOf(data)).vector(acl, writeAcl).int(flags);
const writePath = (out: Out, { path }: PathFields) => out.string(path);
const writePathVersion = (out: Out, { path, version = -1 }: VersionFields) => out.string(path).int(version);
const writePathWatch = (out: Out, { path, watch = false }: PathFields & { watch?: boolean }) =>
  out.string(path).bool(watch);
const writePathType = (out: Out, { path, type }: PathFields & { type: number }) => out.string(path).int(type);
const writeWatches = (out: Out, { relativeZxid, data = [], exist = [], child = [] }: SetWatchesFields) =>
  out.long(relativeZxid).vector(data, writeString).vector(exist, writeString).vector(child, writeString);
const nothing = (out: Out, _fields: object) => out;

/** Body writers by op name; each takes the `Out` and one object with the fields of the record. */
export const requests = {
  create: writeCreate,
  create2: writeCreate,
  createContainer: writeCreate,
  createTTL: (out: Out, fields: CreateFields & { ttl: Long }) => writeCreate(out, fields).long(fields.ttl),
  delete: writePathVersion,
  deleteContainer: writePathVersion,
  exists: writePathWatch,
  getData: writePathWatch,
  setData: (out: Out, { path, data = "", version = -1 }: VersionFields & { data?: Data }) =>
    out.string(path).buffer(bytesOf(data)).int(version),
  getACL: writePath,
  setACL: (out: Out, { path, acl, version = -1 }: VersionFields & { acl: readonly Acl[] | null }) =>
    out.string(path).vector(acl, writeAcl).int(version),
  getChildren: writePathWatch,
  getChildren2: writePathWatch,
  sync: writePath,
  ping: nothing,
  check: writePathVersion,
  multi: writeMulti,
  multiRead: writeMulti,
  reconfig: (out: Out, { joining = null, leaving = null, newMembers = null, curConfigId = -1n }: ReconfigFields) =>
    out.string(joining).string(leaving).string(newMembers).long(curConfigId),
  checkWatches: writePathType,
  removeWatches: writePathType,
  auth: (out: Out, { type = 0, scheme, auth }: { type?: number; scheme: Text; auth: Data }) =>
    out.int(type).string(scheme).buffer(bytesOf(auth)),
  setWatches: writeWatches,
  setWatches2: (out: Out, fields: SetWatchesFields & { persistent?: Paths; persistentRecursive?: Paths }) =>
    writeWatches(out, fields)
      .vector(fields.persistent ?? [], writeString)
      .vector(fields.persistentRecursive ?? [], writeString),
  sasl: (out: Out, { token }: { token: Buffer | null }) => out.buffer(token),
  getEphemerals: (out: Out, { prefixPath }: { prefixPath: Text }) => out.string(prefixPath),
  getAllChildrenNumber: writePath,
  addWatch: (out: Out, { path, mode }: PathFields & { mode: number }) => out.string(path).int(mode),
  whoAmI: nothing,
  createSession: (out: Out, { timeOut }: { timeOut: number }) => out.int(timeOut),
  closeSession: nothing,
};

/** The fields of a request. A numeric op code has none. */
export type RequestFields<Name> = Name extends OpName ? Parameters<(typeof requests)[Name]>[1] : object;

function writeBody(out: Out, name: OpName, fields: object): Out {
  // The compiler cannot relate a name that is known only at run time to the type of its fields.
  return (requests[name] as (out: Out, fields: object) => Out)(out, fields);
}

function writeMulti(out: Out, { ops }: { ops: readonly MultiOp[] }): Out {
  for (const sub of ops) {
    const name = sub.op as OpName;
    writeBody(out.int(op[name]).bool(false).int(-1), name, sub);
  }
  return out.int(-1).bool(true).int(-1);
}

export type Stat = ReturnType<typeof readStat>;

const readStat = (input: In) => ({
  czxid: input.long(),
  mzxid: input.long(),
  ctime: input.long(),
  mtime: input.long(),
  version: input.int(),
  cversion: input.int(),
  aversion: input.int(),
  ephemeralOwner: input.long(),
  dataLength: input.int(),
  numChildren: input.int(),
  pzxid: input.long(),
});

const readPath = (input: In) => ({ path: input.string() });
const readPathStat = (input: In) => ({ path: input.string(), stat: readStat(input) });
const readDataStat = (input: In) => ({ data: input.buffer(), stat: readStat(input) });
const readStatOnly = (input: In) => ({ stat: readStat(input) });
const readNothing = () => ({});

/** Body readers by op name, for replies with err 0. */
export const responses = {
  create: readPath,
  create2: readPathStat,
  createContainer: readPathStat,
  createTTL: readPathStat,
  delete: readNothing,
  exists: readStatOnly,
  getData: readDataStat,
  setData: readStatOnly,
  getACL: (input: In) => ({ acl: input.vector(readAcl), stat: readStat(input) }),
  setACL: readStatOnly,
  getChildren: (input: In) => ({ children: input.vector(readString) }),
  getChildren2: (input: In) => ({ children: input.vector(readString), stat: readStat(input) }),
  sync: readPath,
  ping: readNothing,
  check: readNothing,
  multi: readMulti,
  multiRead: readMulti,
  reconfig: readDataStat,
  checkWatches: readNothing,
  removeWatches: readNothing,
  auth: readNothing,
  setWatches: readNothing,
  setWatches2: readNothing,
  sasl: (input: In) => ({ token: input.buffer() }),
  getEphemerals: (input: In) => ({ ephemerals: input.vector(readString) }),
  getAllChildrenNumber: (input: In) => ({ totalNumber: input.int() }),
  addWatch: (input: In) => ({ err: input.int() }),
  whoAmI: (input: In) => ({
    clientInfo: input.vector((reader) => ({ authScheme: reader.string(), user: reader.string() })),
  }),
  closeSession: readNothing,
};

/** The value of a successful reply. */
export type ResponseValue<Name> = Name extends keyof typeof responses ? ReturnType<(typeof responses)[Name]> : object;

/** The result of one operation in a multi. It has the fields of that operation's response, or `body` after an error. */
export interface MultiResult {
  type: number;
  err: number;
  body?: number;
  path?: Text;
  data?: Buffer | null;
  stat?: Stat;
  children?: Text[] | null;
}

function readerOf(name: string | number): ((input: In) => object) | undefined {
  const readers: Record<string, (input: In) => object> = responses;
  return readers[name];
}

function readMulti(input: In): { results: MultiResult[] } {
  const results: MultiResult[] = [];
  for (;;) {
    const { type, done, err } = { type: input.int(), done: input.bool(), err: input.int() };
    if (done) return { results };
    const read = type === -1 ? () => ({ body: input.int() }) : readerOf(opName(type));
    if (read === undefined) throw new Error(`a multi has a result of the unknown type ${type}`);
    results.push({ type, err, ...read(input) });
  }
}

/** Encodes a request without its length prefix. A numeric op code gets no body. */
export function encodeRequest<Name extends OpName | number>(
  xid: number,
  name: Name,
  fields?: RequestFields<Name>,
): Buffer {
  const nameOrCode: OpName | number = name;
  const out = new Out().int(xid);
  if (typeof nameOrCode === "number") return out.int(nameOrCode).bytes();
  return writeBody(out.int(op[nameOrCode]), nameOrCode, fields ?? {}).bytes();
}

/** Decodes the body of a successful reply. `rest` is the number of trailing bytes. */
export function decodeResponse<Name extends string | number>(
  name: Name,
  body: Buffer,
): { value: ResponseValue<Name>; rest: number } {
  const input = new In(body);
  const value = (readerOf(name)?.(input) ?? {}) as ResponseValue<Name>;
  return { value, rest: input.left };
}

export const readWatcherEvent = (input: In) => ({ type: input.int(), state: input.int(), path: input.string() });

export interface ConnectRequest {
  readonly lastZxidSeen?: bigint;
  readonly timeOut?: number;
  readonly sessionId?: bigint;
  readonly passwd?: Buffer | null;
  /** "absent" omits the trailing byte, as clients before 3.4 do. */
  readonly readOnly?: boolean | "absent";
}

export function encodeConnect({
  lastZxidSeen = 0n,
  timeOut = 10_000,
  sessionId = 0n,
  passwd,
  readOnly = false,
}: ConnectRequest): Buffer {
  const out = new Out()
    .int(0)
    .long(lastZxidSeen)
    .int(timeOut)
    .long(sessionId)
    .buffer(passwd ?? Buffer.alloc(16));
  if (readOnly !== "absent") out.bool(readOnly);
  return out.bytes();
}

export type ConnectResponse = ReturnType<typeof decodeConnectResponse>;

export function decodeConnectResponse(payload: Buffer) {
  const input = new In(payload);
  const response = {
    protocolVersion: input.int(),
    timeOut: input.int(),
    sessionId: input.long(),
    passwd: input.buffer(),
    ...(input.left > 0 && { readOnly: input.bool() }),
  };
  return { ...response, rest: input.left };
}
