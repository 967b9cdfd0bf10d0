// The Logger interface and its implementation.
//
// The code that starts a server passes it a Logger. The CLI's logger writes lines to standard error (line-format.ts),
// while tests and the simulator collect records. The clock and the output are both injected. A record's message is a
// fixed sentence and variable values go in its fields, so that lines can be searched for and counted.
//
// The level shows what an operator has to do:
//   error  act now: data is at risk, or the server is stopping or cannot start
//   warn   investigate: slow disk, limit reached, misbehaving client or peer, setting without effect
//   info   lifecycle events: started, recovered, snapshot written, stopping
//   debug  everything else, for troubleshooting

export const LogLevel = { error: 0, warn: 1, info: 2, debug: 3 } as const;
export type LogLevel = keyof typeof LogLevel;

export const logLevels: readonly LogLevel[] = ["error", "warn", "info", "debug"];

/** The named values of one line. Any field may hold an Error, whose message and stack are kept. */
export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  error(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  debug(message: string, fields?: LogFields): void;
  /** Whether lines of this level are logged. Check it before building expensive fields. */
  enabled(level: LogLevel): boolean;
  /** Returns a logger that adds these fields to each line, before the line's fields. */
  child(fields: LogFields): Logger;
}

export interface LogRecord {
  readonly timeMs: number;
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields;
}

export interface LoggerOptions {
  /** Lines more verbose than this level are dropped. Default `info`. */
  readonly level?: LogLevel;
  /** Returns the current time in milliseconds since 1970. */
  readonly now: () => number;
  /**
   * Receives every record that is not dropped. It is called synchronously, so no record is lost when the process exits.
   */
  readonly write: (record: LogRecord) => void;
}

export function createLogger(options: LoggerOptions): Logger {
  const { level: threshold = "info", now, write } = options;
  const maxLevel = LogLevel[threshold];
  const enabled = (level: LogLevel): boolean => LogLevel[level] <= maxLevel;

  const withFields = (baseFields: LogFields): Logger => {
    const log = (level: LogLevel, message: string, fields: LogFields | undefined): void => {
      if (!enabled(level)) return;
      write({
        timeMs: now(),
        level,
        message,
        fields: fields === undefined ? baseFields : { ...baseFields, ...fields },
      });
    };
    return {
      error: (message, fields) => log("error", message, fields),
      warn: (message, fields) => log("warn", message, fields),
      info: (message, fields) => log("info", message, fields),
      debug: (message, fields) => log("debug", message, fields),
      enabled,
      child: (fields) => withFields({ ...baseFields, ...fields }),
    };
  };
  return withFields({});
}

/** A logger that discards everything. */
export const silentLogger: Logger = {
  error() {},
  warn() {},
  info() {},
  debug() {},
  enabled: () => false,
  child: () => silentLogger,
};
