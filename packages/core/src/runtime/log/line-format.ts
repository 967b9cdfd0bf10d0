// Formats a log record as one line of text or JSON.
//
//   text   2026-11-23T10:15:02.114Z WARN  fsync was slow  ms=1820 file=log.1a
//   JSON   {"time":"2026-11-23T10:15:02.114Z","level":"warn","message":"fsync was slow","ms":1820,"file":"log.1a"}
//
// Invariant: one record is exactly one line. Control characters are escaped, so that a client cannot use a path or name
// to forge a line or a terminal sequence. Credentials in URLs are redacted.

import { styleText } from "node:util";
import { escapeControls, redactUrlsIn } from "../../base/index.ts";
import type { LogLevel, LogRecord } from "./logger.ts";

export type LineFormat = (record: LogRecord) => string;

export interface TextFormatOptions {
  /** Colours the level, for a terminal. Default false. */
  readonly colour?: boolean;
  /** Includes the stack traces of errors at every level, and not only at level error. Default false. */
  readonly stacks?: boolean;
}

const levelColours = { error: "red", warn: "yellow", info: "green", debug: "gray" } as const satisfies Record<
  LogLevel,
  string
>;

/** Returns the human-readable format. */
export function textFormat(options: TextFormatOptions = {}): LineFormat {
  const { colour = false, stacks = false } = options;
  return ({ timeMs, level, message, fields }) => {
    const label = level.toUpperCase().padEnd(5);
    const levelText = colour ? styleText(levelColours[level], label, { validateStream: false }) : label;
    let line = `${new Date(timeMs).toISOString()} ${levelText} ${escapeUnprintable(redactUrlsIn(message))}`;
    let gap = "  ";
    for (const [name, value] of Object.entries(fields)) {
      if (value === undefined) continue;
      line += `${gap}${name}=${textValue(value)}`;
      gap = " ";
      if ((stacks || level === "error") && value instanceof Error) line += ` at=${quoteIfNeeded(framesOf(value))}`;
    }
    return `${line}\n`;
  };
}

export const jsonFormat: LineFormat = ({ timeMs, level, message, fields }) => {
  const line = { time: new Date(timeMs).toISOString(), level, message };
  const extra: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(fields)) extra[name in line ? `${name}_` : name] = jsonValue(value);
  return `${escapeControls(safeJson({ ...line, ...extra }))}\n`;
};

function textValue(value: unknown): string {
  if (typeof value === "string") return quoteIfNeeded(redactUrlsIn(value));
  if (typeof value === "bigint" || typeof value === "number" || typeof value === "boolean") return String(value);
  if (value instanceof Error) return quoteIfNeeded(redactUrlsIn(value.message));
  return quoteIfNeeded(safeJson(value));
}

function framesOf(error: Error): string {
  const frames = error.stack?.split("\n").filter((line) => line.startsWith("    at ")) ?? [];
  return frames.map((line) => line.slice("    at ".length)).join(" < ");
}

// Spaces, quotes and = would make the end of an unquoted field ambiguous.
function quoteIfNeeded(text: string): string {
  // Search for one character. With the u flag, a repetition overflows the stack on a text of several megabytes.
  const isPlain = text !== "" && !/[\s"=\p{C}]/u.test(text);
  return isPlain ? text : JSON.stringify(text).replace(unprintable, escapeCharacter);
}

const unprintable = /[\p{Cc}\p{Cf}\p{Cs}\u2028\u2029]/gu;

function escapeUnprintable(text: string): string {
  return text.replace(unprintable, escapeCharacter);
}

function escapeCharacter(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

function jsonValue(value: unknown): unknown {
  if (value instanceof Error) return { message: value.message, stack: value.stack, ...causeOf(value) };
  if (typeof value === "bigint") return String(value);
  if (typeof value === "object" && value !== null) return JSON.parse(safeJson(value));
  return value;
}

function causeOf(error: Error): { cause?: unknown } {
  return error.cause === undefined ? {} : { cause: String(error.cause) };
}

function safeJson(value: unknown): string {
  try {
    return JSON.stringify(value, (_, part) => jsonReplacer(part)) ?? "null";
  } catch {
    return '"[cannot be shown]"';
  }
}

function jsonReplacer(part: unknown): unknown {
  if (typeof part === "bigint") return String(part);
  return typeof part === "string" ? redactUrlsIn(part) : part;
}
