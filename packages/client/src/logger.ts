/** Adapts the user's logger, because logging libraries disagree on the order of arguments and on special fields. */
import { Console } from "node:console";
import process from "node:process";
import { errorMessage } from "@vivarium/core/base";
import { runDetached } from "./caller-context.ts";
import { formatSessionId } from "./session-event.ts";

/**
 * A logger such as `console`, pino (including Fastify's logger), winston or bunyan. The client recognizes these
 * libraries and their child loggers, and calls each in the way that it expects. Any other logger is called as declared
 * here, with the message first. Session ids are passed as hexadecimal strings.
 */
export interface ClientLogger {
  /** Logs diagnostic detail. */
  debug(message: string, fields?: Record<string, unknown>): void;
  /** Logs a routine session event, such as `connected`. */
  info(message: string, fields?: Record<string, unknown>): void;
  /** Logs a session problem, such as `suspended` or `expired`. */
  warn(message: string, fields?: Record<string, unknown>): void;
}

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

function conventionOf(logger: ClientLogger): Convention {
  const hasMethod = (name: string): boolean => typeof Reflect.get(logger, name) === "function";
  if (logger === console || logger instanceof Console) return CONVENTIONS.console;
  if (!hasMethod("child")) return CONVENTIONS.messageFirst;
  if ("transports" in logger) return CONVENTIONS.winston;
  if (hasMethod("bindings")) return CONVENTIONS.pino;
  return hasMethod("fatal") ? CONVENTIONS.bunyan : CONVENTIONS.messageFirst;
}

/** Returns a logger that takes the message first and never throws. The first failure becomes a process warning. */
export function adaptLogger(logger: ClientLogger): ClientLogger {
  const convention = conventionOf(logger);
  let hasFailed = false;
  const method =
    (level: keyof ClientLogger) =>
    (message: string, fields: Fields = {}): void => {
      const onFailure = (error: unknown): void => {
        if (hasFailed) return;
        hasFailed = true;
        const warning = `the ZooKeeper client's logger failed to log "${message}": ${errorMessage(error)}`;
        process.emitWarning(warning, { type: "VivariumWarning", code: "VIVARIUM_LOGGER_FAILED" });
      };
      try {
        const args = convention(message, portableFields(fields));
        // A logger that adds the current request's ID must not attribute the client's events to that request.
        const result: unknown = runDetached(() => Reflect.apply(logger[level], logger, args));
        if (result instanceof Promise) result.catch(onFailure);
      } catch (error) {
        onFailure(error);
      }
    };
  return { debug: method("debug"), info: method("info"), warn: method("warn") };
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
  if (typeof value === "bigint") return formatSessionId(value);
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
