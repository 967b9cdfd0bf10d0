import type { Reader } from "@vivarium/core/jute";
import { ErrorCode, OpCode, VIRTUAL_CZXID, VirtualPath } from "@vivarium/core/protocol";
import { requestError } from "../errors.ts";
import { operations } from "../operations.ts";
import type { Operation, Request } from "../request.ts";

/** The virtual node in which a Vivarium server lists its protocol extensions. */
export const FEATURES_PATH = VirtualPath.extensions;

/** The feature names that a server announced. */
export type Features = ReadonlySet<string>;

export const NO_FEATURES: Features = new Set();

/** Reads the feature names from {@link FEATURES_PATH}. */
export const readFeatures: Operation = {
  code: OpCode.getData,
  name: "features",
  writes: false,
  encode: operations.getData.encode,
  decode(reader: Reader): string[] {
    const { data, stat } = operations.getData.decode(reader);
    // Any client can create a real node at this path on an Apache server. Only a virtual node has this czxid.
    if (data === null || stat.czxid !== VIRTUAL_CZXID) return [];
    return data
      .toString("utf8")
      .split("\n")
      .filter((name) => name !== "");
  },
};

/** Whether this error from {@link readFeatures} means that the server has no features. A virtual node has no ACL. */
export function meansNoFeatures(code: number): boolean {
  return code === ErrorCode.NONODE || code === ErrorCode.NOAUTH;
}

/** Creates the error for a request that was not sent, because the server lacks the feature that it needs. */
export function missingFeature({ operation, callerPath }: Request, isEnabled: boolean): Error {
  const reason = isEnabled
    ? "this server does not offer it; use Vivarium servers with extensionsEnabled=true"
    : "the client option extensions is false";
  const detail = `it needs the protocol extension ${operation.feature}, but ${reason}`;
  return requestError(ErrorCode.UNIMPLEMENTED, { op: operation.name, path: callerPath, detail });
}
