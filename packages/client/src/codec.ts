// biome-ignore-all lint/complexity/noArguments: surplus arguments must be rejected.
import { gunzipSync, gzipSync } from "node:zlib";
import { errorMessage } from "@vivarium/core/base";
import { CODEC, type ValueType } from "./known-options.ts";
import { registerErrors } from "./register-errors.ts";
import type { Data } from "./request.ts";
import { argumentError, callError, signature, throwIfError } from "./signatures.ts";

const JSON_CALL = signature("json(), or schema(validator) for validation", 0);
const SCHEMA_CALL = signature("schema(z.object({ port: z.number() }))", 1);
const GZIP_CALL = signature("gzip(json())", 1);

const VALIDATOR: ValueType = {
  expected: "a Standard Schema validator, such as one from Zod or Valibot",
  accepts: (value) => typeof (value as Partial<StandardSchema> | undefined)?.["~standard"]?.validate === "function",
};

/** Converts between values and node data. The built-in codecs are `text`, `json()`, `schema()` and `gzip()`. */
export interface DataCodec<T> {
  /** Converts a value to node data. If it throws, the call fails with a `BadArgumentsError`. */
  encode(value: T): Data;
  /** Converts node data to a value. If it throws, the call rejects with that error. `path` is for error messages. */
  decode(data: Buffer | null, path: string): T | Promise<T>;
}

/**
 * A node's data could not be decoded or failed validation.
 * @example
 * try {
 *   await zk.getData("/config", { codec: json() });
 * } catch (error) {
 *   if (error instanceof CodecError) console.error(error.path, error.issues);
 * }
 */
export class CodecError extends Error {
  /** Always "CodecError". */
  override readonly name = "CodecError";
  /** The path of the node. */
  readonly path: string;
  /** The issues reported by the schema validator. Empty for other failures. */
  readonly issues: readonly SchemaIssue[];

  /** Creates an error whose message is prefixed with `path`. */
  constructor(path: string, message: string, options: { issues?: readonly SchemaIssue[]; cause?: unknown } = {}) {
    super(`${path}: ${message}`, options.cause === undefined ? {} : { cause: options.cause });
    this.path = path;
    this.issues = options.issues ?? [];
  }
}

registerErrors({ CodecError });

/**
 * A codec for UTF-8 text. A node without data decodes to "".
 * @example
 * const { data } = await zk.getData("/greeting", { codec: text });
 */
export const text: DataCodec<string> = {
  encode: (value) => value,
  decode: (data) => (data === null ? "" : data.toString("utf8")),
};

/**
 * Creates a JSON codec. The type `T` is not checked at run time; use {@link schema} for validation.
 * @example
 * const codec = json<{ port: number }>();
 * await zk.create("/service", { port: 8080 }, { codec });
 * const { data } = await zk.getData("/service", { codec });
 */
export function json<T = unknown>(): DataCodec<T> {
  throwIfError(callError(JSON_CALL, arguments.length));
  return { encode: encodeJson, decode: (data, path) => parseJson(data, path) as T };
}

function encodeJson(value: unknown): string {
  const encoded = JSON.stringify(value);
  if (encoded === undefined) throw new TypeError(`a value of type ${typeof value} cannot be serialized as JSON`);
  return encoded;
}

function parseJson(data: Buffer | null, path: string): unknown {
  if (data === null || data.length === 0) throw new CodecError(path, "expected JSON, but the node has no data");
  try {
    return JSON.parse(data.toString("utf8"));
  } catch (cause) {
    throw new CodecError(path, `not JSON: ${errorMessage(cause)}`, { cause });
  }
}

/**
 * Creates a JSON codec that validates with any Standard Schema library, such as Zod or Valibot. Reads return the
 * validator's output, including defaults and transformations.
 *
 * Writes are validated too, unless the validator is asynchronous: waiting for it would reorder the write among other
 * calls.
 * @example
 * declare const serviceSchema: StandardSchema<unknown, { port: number }>;
 * const { data } = await zk.getData("/service", { codec: schema(serviceSchema) });
 */
export function schema<Output>(validator: StandardSchema<unknown, Output>): DataCodec<Output> {
  throwIfError(callError(SCHEMA_CALL, arguments.length));
  throwIfError(argumentError(SCHEMA_CALL, "the argument", validator, VALIDATOR));
  return {
    encode: (value) => {
      const encoded = encodeJson(value);
      const result = validator["~standard"].validate(JSON.parse(encoded));
      if (result instanceof Promise) result.catch(() => undefined);
      else if (result.issues !== undefined) throw new TypeError(formatFirstIssue(result.issues));
      return encoded;
    },
    decode: async (data, path) => {
      const result = await validator["~standard"].validate(parseJson(data, path));
      if (result.issues === undefined) return result.value;
      throw new CodecError(path, formatFirstIssue(result.issues), { issues: result.issues });
    },
  };
}

/** Formats the first issue with its location, such as `port: must be a number`. */
function formatFirstIssue([first]: readonly SchemaIssue[]): string {
  const location = (first?.path ?? []).map((part) => String(typeof part === "object" ? part.key : part)).join(".");
  const message = first?.message ?? "schema validation failed";
  return location === "" ? message : `${location}: ${message}`;
}

/**
 * Wraps a codec with gzip compression. Compatible with Curator's `GzipCompressionProvider`.
 * @example
 * await zk.create("/report", { rows: [1, 2, 3] }, { codec: gzip(json()) });
 */
export function gzip<T>(codec: DataCodec<T>): DataCodec<T> {
  throwIfError(callError(GZIP_CALL, arguments.length));
  throwIfError(argumentError(GZIP_CALL, "the argument", codec, CODEC));
  return {
    encode: (value) => {
      const data = codec.encode(value);
      return data === null ? null : gzipSync(data);
    },
    decode: (data, path) => codec.decode(data === null ? null : decompress(data, path), path),
  };
}

function decompress(data: Buffer, path: string): Buffer {
  try {
    return gunzipSync(data);
  } catch (cause) {
    throw new CodecError(path, `not gzip: ${errorMessage(cause)}`, { cause });
  }
}

/** The interface that Zod, Valibot, ArkType and others share. @see https://standardschema.dev */
export interface StandardSchema<Input = unknown, Output = Input> {
  /** The Standard Schema properties, including the `validate` function. */
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** One validation failure. */
export interface SchemaIssue {
  /** The validator's description of the failure. */
  readonly message: string;
  /** The location of the failure within the value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The result of a Standard Schema validator: the valid value, or the issues that it found. */
export type SchemaResult<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };
