/**
 * A logger such as `console`, pino (including Fastify's logger), winston or bunyan. The server recognizes these
 * libraries and their child loggers, and calls each in the way that it expects. Any other logger is called as declared
 * here, with the message first. A logger that throws does not stop the server.
 */
export interface ServerLogger {
  /** Logs diagnostic detail. */
  debug(message: string, fields?: Record<string, unknown>): void;
  /** Logs a routine event, such as an election or a snapshot. */
  info(message: string, fields?: Record<string, unknown>): void;
  /** Logs a problem to investigate, such as a slow disk or a limit that was reached. */
  warn(message: string, fields?: Record<string, unknown>): void;
  /** Logs a problem to act on now: data is at risk, or the server is stopping. */
  error(message: string, fields?: Record<string, unknown>): void;
}
