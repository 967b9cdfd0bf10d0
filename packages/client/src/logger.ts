import { adaptUserLogger } from "@vivarium/core/runtime";
import { runDetached } from "./caller-context.ts";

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

/** Returns a logger that takes the message first and never throws. */
export function adaptLogger(logger: ClientLogger): ClientLogger {
  const log = adaptUserLogger<keyof ClientLogger>(logger, "client");
  // A logger that adds the current request's ID must not attribute the client's events to that request.
  const method =
    (level: keyof ClientLogger) =>
    (message: string, fields: Record<string, unknown> = {}): void =>
      runDetached(() => log(level, message, fields));
  return { debug: method("debug"), info: method("info"), warn: method("warn") };
}
