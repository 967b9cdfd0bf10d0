import { type Codec, encode } from "@vivarium/core/jute";
import {
  CreateMode,
  CreateRequest,
  DeleteRequest,
  MultiRequest,
  OPEN_ACL_UNSAFE,
  SetDataRequest,
  WatchedPathRequest,
} from "@vivarium/core/protocol";

/** Returns a function that encodes a request body, so that it can be encoded once and sent many times. */
const bodyEncoder =
  <T, A extends unknown[]>(codec: Codec<T>, value: (...args: A) => T) =>
  (...args: A): Uint8Array =>
    encode(codec, value(...args));

export const createValue = (path: string, data: Uint8Array, flags: number = CreateMode.PERSISTENT) => ({
  path,
  data,
  acl: OPEN_ACL_UNSAFE,
  flags,
});

export const bodies = {
  create: bodyEncoder(CreateRequest, createValue),
  delete: bodyEncoder(DeleteRequest, (path: string) => ({ path, version: -1 })),
  read: bodyEncoder(WatchedPathRequest, (path: string, watch = false) => ({ path, watch })),
  setData: bodyEncoder(SetDataRequest, (path: string, data: Uint8Array) => ({ path, data, version: -1 })),
  multi: bodyEncoder(MultiRequest, (ops: Parameters<typeof MultiRequest.write>[1]) => ops),
};

/** Returns `size` bytes of filler data. */
export function fillerData(size: number): Uint8Array {
  return new Uint8Array(size).fill(120);
}

/** Returns the paths of `count` children of `parent`. All names have the same length. */
export function childPaths(parent: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${parent}/n${String(index).padStart(7, "0")}`);
}
