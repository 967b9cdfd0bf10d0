/** Builders for ClickHouse Keeper's ops 501 to 503. Each returns a part for `multi`, which `alone` turns into a request. */
import { encode } from "@vivarium/core/jute";
import { ExtendedOp, type MultiOp, MultiRequest } from "@vivarium/core/protocol";
import { type CreateOptions, createBody, type Request } from "./requests.ts";

const MULTI_HEADER_BYTES = 9;

export function checkNotExists(path: string, version = -1): MultiOp {
  return { type: ExtendedOp.checkNotExists, path, version };
}

export function createIfNotExists(path: string, options?: CreateOptions): MultiOp {
  return { type: ExtendedOp.createIfNotExists, ...createBody(path, options) };
}

export function removeRecursive(path: string, limit = 100_000): MultiOp {
  return { type: ExtendedOp.removeRecursive, path, limit };
}

/** The request that sends an operation outside a multi. */
export function alone(op: MultiOp): Request {
  return { type: op.type, record: encode(MultiRequest, [op]).slice(MULTI_HEADER_BYTES, -MULTI_HEADER_BYTES) };
}
