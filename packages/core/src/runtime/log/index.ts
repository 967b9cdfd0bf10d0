// Logging: the Logger interface, line formats, log files and throttling of repeated lines.

export { type CollectedLogs, collectLogs } from "./collect-logs.ts";
export { jsonFormat, type LineFormat, type TextFormatOptions, textFormat } from "./line-format.ts";
export { openLogFile } from "./log-file.ts";
export { type LogRotation, needsRotation, rotationRenames } from "./log-rotation.ts";
export { LogThrottle, type LogThrottleOptions } from "./log-throttle.ts";
export {
  createLogger,
  type LogFields,
  type Logger,
  type LoggerOptions,
  LogLevel,
  type LogRecord,
  logLevels,
  silentLogger,
} from "./logger.ts";
export { adaptUserLogger } from "./user-logger.ts";
