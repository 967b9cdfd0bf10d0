/** Adapts the user's logger, because logging libraries disagree on the order of arguments and on special fields. */
import { Console } from "node:console";
import process from "node:process";
import { errorMessage } from "../../base/index.ts";
import type { LogFields, LogLevel } from "./logger.ts";

type Fields = Record<string, unknown>;
/** Returns the arguments of one call to the user's logger. */
type Convention = (message: string, fields: Fields) => unknown[];

/** The fields that logging libraries write themselves. One of ours with the same name gets the suffix "Field". */
const RESERVED_FIELDS = new Set(["level", "message", "msg", "time", "timestamp", "name", "hostname", "pid", "v"]);
/** Limits the nested causes that are logged, because they may form a cycle. */
const MAX_CAUSE_DEPTH = 3;

const CONVENTIONS = {
  messageFirst: (message, fields) => [message, fields],
  // The console treats the message as a format string, and a path may contain "%d".
  console: (message, fields) => [message.replaceAll("%", "%%"), fields],
  // Winston drops a second argument if the message contains a format specifier, so everything goes in one object.
  winston: (message, fields) => [{ ...withPlainErrors(fields), message }],
  // Pino serializes an error only in the field `err`.
  pino: (message, { error, ...fields }) => [{ ...withPlainErrors(fields), ...errField(error) }, message],
  bunyan: (message, { error, ...fields }) => [withPlainErrors({ ...fields, ...errField(error) }), message],
} satisfies Record<string, Convention>;

function conventionOf(logger: object): Convention {
  const hasMethod = (name: string): boolean => typeof Reflect.get(logger, name) === "function";
  if (logger === console || logger instanceof Console) return CONVENTIONS.console;
  if (!hasMethod("child")) return CONVENTIONS.messageFirst;
  if ("transports" in logger) return CONVENTIONS.winston;
  if (hasMethod("bindings")) return CONVENTIONS.pino;
  return hasMethod("fatal") ? CONVENTIONS.bunyan : CONVENTIONS.messageFirst;
}

/**
 * Returns a function that writes one line to `console`, pino, winston, bunyan or a logger that takes the message first.
 * The function never throws. The logger's first failure becomes a process warning.
 */
export function adaptUserLogger<Level extends LogLevel>(
  logger: Record<Level, (message: string, fields?: Fields) => void>,
  owner: "client" | "server",
): (level: Level, message: string, fields: LogFields) => void {
  const convention = conventionOf(logger);
  let hasFailed = false;
  return (level, message, fields) => {
    const onFailure = (error: unknown): void => {
      if (hasFailed) return;
      hasFailed = true;
      const warning = `the ZooKeeper ${owner}'s logger failed to log "${message}": ${errorMessage(error)}`;
      process.emitWarning(warning, { type: "VivariumWarning", code: "VIVARIUM_LOGGER_FAILED" });
    };
    try {
      const result: unknown = Reflect.apply(logger[level], logger, convention(message, portableFields(fields)));
      if (result instanceof Promise) result.catch(onFailure);
    } catch (error) {
      onFailure(error);
    }
  };
}

/** Renames reserved fields, and makes the values readable. */
function portableFields(fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      RESERVED_FIELDS.has(name) ? `${name}Field` : name,
      readableValue(name, value),
    ]),
  );
}

/** Rounds durations, and formats bigints, which are session ids and which `JSON.stringify` rejects. */
function readableValue(name: string, value: unknown): unknown {
  if (typeof value === "bigint") return `0x${BigInt.asUintN(64, value).toString(16)}`;
  return typeof value === "number" && name.endsWith("Ms") ? Math.round(value) : value;
}

function errField(error: unknown): Fields {
  return error === undefined ? {} : { err: error };
}

/** Replaces errors with plain objects, because JSON omits an error's message, stack and cause. */
function withPlainErrors(fields: Fields, depth = 0): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, value instanceof Error ? plainError(value, depth) : value]),
  );
}

function plainError(error: Error, depth: number): unknown {
  if (depth > MAX_CAUSE_DEPTH) return error.message;
  const { name, message, stack, cause } = error;
  return withPlainErrors({ ...error, name, message, stack, ...(cause === undefined ? {} : { cause }) }, depth + 1);
}
