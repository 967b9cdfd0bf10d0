/** Builders for ClickHouse Keeper's ops 501 to 505. Each returns a part for `multi`, which `alone` turns into a request. */
import { encode } from "@vivarium/core/jute";
import { ExtendedOp, type MultiOp, MultiRequest, type Stat } from "@vivarium/core/protocol";
import { type CreateOptions, createBody, type Request } from "./requests.ts";

const MULTI_HEADER_BYTES = 9;

/** A Stat that op 504 matches with any node. */
const ANY_STAT: Stat = {
  czxid: -1,
  mzxid: -1,
  ctime: -1,
  mtime: -1,
  version: -1,
  cversion: -1,
  aversion: -1,
  ephemeralOwner: -1n,
  dataLength: -1,
  numChildren: -1,
  pzxid: -1,
};

export function checkNotExists(path: string, version = -1): MultiOp {
  return { type: ExtendedOp.checkNotExists, path, version };
}

export function createIfNotExists(path: string, options?: CreateOptions): MultiOp {
  return { type: ExtendedOp.createIfNotExists, ...createBody(path, options) };
}

export function removeRecursive(path: string, limit = 100_000): MultiOp {
  return { type: ExtendedOp.removeRecursive, path, limit };
}

export function checkStat(path: string, stat: Partial<Stat> = {}, version = -1): MultiOp {
  return { type: ExtendedOp.checkStat, path, version, stat: { ...ANY_STAT, ...stat } };
}

export function tryRemove(path: string, version = -1): MultiOp {
  return { type: ExtendedOp.tryRemove, path, version };
}

/** The request that sends an operation outside a multi. */
export function alone(op: MultiOp): Request {
  return { type: op.type, record: encode(MultiRequest, [op]).slice(MULTI_HEADER_BYTES, -MULTI_HEADER_BYTES) };
}
