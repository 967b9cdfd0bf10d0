import { createLogger, type Logger, type LogLevel, type LogRecord } from "./logger.ts";

export interface CollectedLogs {
  readonly logger: Logger;
  /** The records, in the order they were logged. */
  readonly records: readonly LogRecord[];
}

/** Creates a logger that keeps its records in memory, for tests and the simulator. */
export function collectLogs(options: { readonly level?: LogLevel; readonly now?: () => number } = {}): CollectedLogs {
  const { level = "debug", now = () => 0 } = options;
  const records: LogRecord[] = [];
  return { logger: createLogger({ level, now, write: (record) => records.push(record) }), records };
}
