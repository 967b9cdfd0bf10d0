import { redactUrlsIn } from "@vivarium/core/base";
import {
  adaptUserLogger,
  createLogger,
  type LogFields,
  type Logger,
  type LogLevel,
  logLevels,
  silentLogger,
} from "@vivarium/core/runtime";

/**
 * Adapts the `logger` option of an embedded server or a test server.
 *
 * @throws TypeError if the logger lacks a method.
 */
export function toServerLogger(logger: Pick<Logger, LogLevel> | undefined): Logger {
  if (logger === undefined) return silentLogger;
  const missing = logLevels.find((level) => typeof logger?.[level] !== "function");
  if (missing !== undefined)
    throw new TypeError(`logger has no method "${missing}"; expected console, pino() or winston.createLogger()`);
  const log = adaptUserLogger(logger, "server");
  // The user's logger applies its own level.
  return createLogger({
    level: "debug",
    now: Date.now,
    write: ({ level, message, fields }) => log(level, message, withRedactedUrls(fields)),
  });
}

/** Removes the credentials from URLs, as the command's log formats do. */
function withRedactedUrls(fields: LogFields): LogFields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, typeof value === "string" ? redactUrlsIn(value) : value]),
  );
}
