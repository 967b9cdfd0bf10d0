/**
 * Validates the values of call arguments before anything is sent. Their types have been checked; see signatures.ts.
 *
 * These functions fail an invalid request instead of throwing, so that the error reaches the caller in the same way as
 * a server error. Each `…Problem` function returns a message, or undefined if the value is valid.
 */

import { errorMessage } from "@vivarium/core/base";
import { type CreateMode, ErrorCode, isCreateMode, isTtl, MAX_TTL_MS, pathProblem } from "@vivarium/core/protocol";
import type { DataCodec } from "./codec.ts";
import { copyData } from "./copy-arguments.ts";
import { requestError } from "./errors.ts";
import type { Data, Request } from "./request.ts";

// biome-ignore lint/suspicious/noExplicitAny: the public overloads check that the codec matches the data type.
export type MaybeCodec = { codec?: DataCodec<any> };

const MAX_INT = 0x7fffffff;

export function pathArgumentProblem(path: string, sequential: boolean): string | undefined {
  // The server appends the sequence number, so "/a/" is a valid sequential path.
  return pathProblem(sequential ? `${path}0` : path);
}

export function failWithBadArguments(request: Request, detail: string): void {
  const { operation, callerPath } = request;
  request.fail(() => requestError(ErrorCode.BADARGUMENTS, { op: operation.name, path: callerPath, detail }));
}

export function versionProblem(version: number): string | undefined {
  if (Number.isInteger(version) && version >= -MAX_INT - 1 && version <= MAX_INT) return;
  return `version is ${version}; it must be a 32-bit integer, as in a Stat`;
}

export function setRequestVersion(request: Request, version = -1): void {
  const problem = versionProblem(version);
  if (problem === undefined) request.number = version;
  else failWithBadArguments(request, problem);
}

export function createProblem(mode: CreateMode, ttlMs: number | undefined): string | undefined {
  if (!isCreateMode(mode)) return `mode is ${mode}; expected a CreateMode value`;
  const isTtlValid = isTtl(mode) ? ttlMs !== undefined && ttlMs > 0 && ttlMs <= MAX_TTL_MS : ttlMs === undefined;
  if (isTtlValid) return undefined;
  return `ttlMs must be set for TTL modes only, from 1 to ${MAX_TTL_MS}; got mode ${mode} and ttlMs ${ttlMs}`;
}

/** Validates the arguments of `addAuth`. */
export function credentialProblem({ scheme, auth }: { scheme?: unknown; auth?: unknown }): string | undefined {
  if (typeof scheme !== "string" || scheme === "") return 'the scheme must be a name, such as "digest"';
  if (typeof auth === "string" || typeof auth === "function" || auth instanceof Uint8Array) return undefined;
  return `the credential must be a string or bytes, or a function that returns them, not ${typeof auth}`;
}

function dataProblem(data: unknown): string | undefined {
  if (typeof data === "string" || data === null || data instanceof Uint8Array) return undefined;
  return `the codec returned ${typeof data}; expected bytes, a string or null`;
}

/** Encodes a value with the codec, if any, and validates the result. */
function encode(value: unknown, codec: MaybeCodec["codec"]): { data: Data } | { problem: string } {
  let data = value;
  try {
    if (codec !== undefined) data = codec.encode(value);
  } catch (error) {
    return { problem: `the codec cannot encode the data: ${errorMessage(error)}` };
  }
  const problem = dataProblem(data);
  return problem === undefined ? { data: data as Data } : { problem };
}

/**
 * Encodes a value for a write that builds its request later, or more than once. The caller cannot change the result.
 * @throws BadArgumentsError
 */
export function encodeOrThrow(op: string, path: string, value: unknown, codec: MaybeCodec["codec"]): Data {
  const result = encode(value, codec);
  if ("data" in result) return copyData(result.data);
  throw requestError(ErrorCode.BADARGUMENTS, { op, path, detail: result.problem });
}

export function setRequestData(request: Request, value: unknown, codec: MaybeCodec["codec"]): void {
  const result = encode(value, codec);
  if ("data" in result) request.data = result.data;
  else failWithBadArguments(request, result.problem);
}
