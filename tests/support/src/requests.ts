import { type Codec, encode } from "@vivarium/core/jute";
import {
  type ACL,
  AddWatchRequest,
  AuthPacket,
  CheckVersionRequest,
  CreateMode,
  CreateRequest,
  CreateTTLRequest,
  DeleteRequest,
  type MultiOp,
  MultiRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  PathRequest,
  ReconfigRequest,
  SetACLRequest,
  SetDataRequest,
  SetWatches,
  SpecialXid,
  WatchedPathRequest,
} from "@vivarium/core/protocol";

/** An encoded request: its op code and the bytes of its record. */
export interface Request {
  readonly type: number;
  readonly record: Uint8Array;
  /** A fixed xid, for requests such as ping that have a reserved one. */
  readonly xid?: number;
}

export interface CreateOptions {
  readonly data?: string | Uint8Array;
  readonly mode?: number;
  readonly acl?: ACL[];
}

function encodeRequest<T>(type: number, codec: Codec<T>, body: T): Request {
  return { type, record: encode(codec, body) };
}

export function raw(type: number, record: Uint8Array = new Uint8Array(0)): Request {
  return { type, record };
}

export function createBody(path: string, options: CreateOptions = {}): CreateRequest {
  const { data = "", mode = CreateMode.PERSISTENT, acl = OPEN_ACL_UNSAFE } = options;
  return { path, data: bytesOf(data), acl, flags: mode };
}

export const create = (path: string, options?: CreateOptions) =>
  encodeRequest(OpCode.create, CreateRequest, createBody(path, options));

export const createContainer = (path: string) =>
  encodeRequest(OpCode.createContainer, CreateRequest, createBody(path, { mode: CreateMode.CONTAINER }));

export const createTTL = (path: string, ttlMs: number) =>
  encodeRequest(OpCode.createTTL, CreateTTLRequest, {
    ...createBody(path, { mode: CreateMode.PERSISTENT_WITH_TTL }),
    ttl: BigInt(ttlMs),
  });

export const remove = (path: string) => encodeRequest(OpCode.delete, DeleteRequest, { path, version: -1 });
export const exists = (path: string, watch = false) =>
  encodeRequest(OpCode.exists, WatchedPathRequest, { path, watch });
export const getData = (path: string, watch = false) =>
  encodeRequest(OpCode.getData, WatchedPathRequest, { path, watch });
export const getChildren = (path: string, watch = false) =>
  encodeRequest(OpCode.getChildren, WatchedPathRequest, { path, watch });
export const setData = (path: string, data: string | Uint8Array, version = -1) =>
  encodeRequest(OpCode.setData, SetDataRequest, { path, data: bytesOf(data), version });
export const setACL = (path: string, acl: ACL[]) =>
  encodeRequest(OpCode.setACL, SetACLRequest, { path, acl, version: -1 });
export const check = (path: string) => encodeRequest(OpCode.check, CheckVersionRequest, { path, version: -1 });
export const deleteContainer = (path: string) => encodeRequest(OpCode.deleteContainer, PathRequest, { path });
export const sync = (path: string) => encodeRequest(OpCode.sync, PathRequest, { path });
export const addWatch = (path: string, mode: number) => encodeRequest(OpCode.addWatch, AddWatchRequest, { path, mode });
/** Sets an exists watch on each path. */
export const watchAll = (paths: string[]): Request => ({
  ...encodeRequest(OpCode.setWatches, SetWatches, {
    relativeZxid: 0,
    dataWatches: [],
    existWatches: paths,
    childWatches: [],
  }),
  xid: SpecialXid.setWatches,
});

/** Builds a reconfig request. See ReconfigRequest. */
export const reconfig = (request: Partial<ReconfigRequest>) =>
  encodeRequest(OpCode.reconfig, ReconfigRequest, {
    joiningServers: null,
    leavingServers: null,
    newMembers: null,
    curConfigId: -1,
    ...request,
  });

export const multi = (...ops: MultiOp[]) => encodeRequest(OpCode.multi, MultiRequest, ops);
export const closeSession = raw(OpCode.closeSession);
export const ping: Request = { ...raw(OpCode.ping), xid: SpecialXid.ping };

export const auth = (scheme: string, data: string): Request => ({
  ...encodeRequest(OpCode.auth, AuthPacket, { type: 0, scheme, auth: bytesOf(data) }),
  xid: SpecialXid.auth,
});

function bytesOf(data: string | Uint8Array): Uint8Array {
  return typeof data === "string" ? new TextEncoder().encode(data) : data;
}
