/** Turns whatever a job has thrown into the bounded texts that a dead letter stores. */
import { inspect, types } from "node:util";
import { UnrecoverableError } from "../core/errors.ts";

/** The optional part of a {@link FailureDescription}. */
export interface FailureDetails {
  readonly cause?: string;
  readonly stack?: string;
}

export interface FailureDescription extends FailureDetails {
  readonly error: string;
}

export const MAX_ERROR_LENGTH = 1000;
/** These two limits count the bytes in JSON. They keep a typical dead letter small enough for every view of its queue. */
const MAX_CAUSE_BYTES = 1500;
const MAX_STACK_BYTES = 2000;
const MAX_CAUSES = 10;
/** A stack starts with the message, which must leave space for the frames. */
const MAX_MESSAGE_LENGTH_IN_STACK = 200;
/** A line break takes two bytes in JSON. */
const LINE_BREAK_BYTES = 2;

/** Describes any value. It never throws, because the failure could otherwise not be recorded. */
export function describeFailure(error: unknown): FailureDescription {
  const causes = causesOf(error);
  // Equal shares keep a long message from displacing the root cause, which comes last.
  const lineBytes = Math.floor(MAX_CAUSE_BYTES / causes.length) - LINE_BREAK_BYTES;
  const lines = causes.map((cause) => truncate(causeLineOf(cause), lineBytes).replace(/[\r\n]/g, " "));
  return {
    error: summaryOf(error).slice(0, MAX_ERROR_LENGTH),
    ...limitDetails(lines.join("\n"), stackOf(error)),
  };
}

/** Whether a job's error rules out a retry. It never throws either. */
export function isUnrecoverable(error: unknown): boolean {
  return tryRead(() => error instanceof UnrecoverableError) === true;
}

/** Applies the size limits, and omits a value that is empty or not a string. */
export function limitDetails(cause: unknown, stack: unknown): FailureDetails {
  return {
    ...(isText(cause) && { cause: truncate(cause, MAX_CAUSE_BYTES) }),
    ...(isText(stack) && { stack: truncate(stack, MAX_STACK_BYTES) }),
  };
}

const isText = (value: unknown): value is string => typeof value === "string" && value !== "";

/** `instanceof` misses an error from another realm, as under Jest, and `isNativeError` misses a DOMException. */
const isError = (value: unknown): value is Error => types.isNativeError(value) || value instanceof Error;

/** Returns undefined if `read` throws, as a getter, a proxy or a custom `inspect` function can. */
function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function summaryOf(value: unknown): string {
  const summary = tryRead(() =>
    isError(value) ? `${value.name}: ${value.message}` : inspect(value, { breakLength: Number.POSITIVE_INFINITY }),
  );
  return summary ?? "a value that cannot be described";
}

/** Adds the error's code, which is all that some network errors of Node.js have. */
function causeLineOf(cause: unknown): string {
  const summary = summaryOf(cause);
  const code = tryRead(() => (cause as { code?: unknown }).code);
  return isText(code) && !summary.includes(code) ? `${summary.trimEnd()} (${code})` : summary;
}

function stackOf(error: unknown): string | undefined {
  return tryRead(() => {
    if (!isError(error)) return undefined;
    return error.stack?.replace(error.message, (message) => message.slice(0, MAX_MESSAGE_LENGTH_IN_STACK));
  });
}

/** Returns the distinct causes of an error and the members of each AggregateError among them, nearest first. */
function causesOf(error: unknown): unknown[] {
  const found = new Set([error]);
  // The iteration also visits the values that it adds.
  for (const value of found) {
    const cause = tryRead(() => (value as Error).cause);
    const members = tryRead(() => {
      const { errors } = value as AggregateError;
      return Array.isArray(errors) ? errors.slice(0, MAX_CAUSES) : [];
    });
    for (const next of [cause, ...(members ?? [])]) {
      if (next !== undefined && next !== null && found.size <= MAX_CAUSES) found.add(next);
    }
  }
  return [...found].slice(1);
}

/** Returns the longest start of `text` that takes at most `maxBytes` in JSON, without splitting a character. */
function truncate(text: string, maxBytes: number): string {
  const bytesInJson = (part: string): number => Buffer.byteLength(JSON.stringify(part)) - '""'.length;
  if (text.length <= maxBytes && bytesInJson(text) <= maxBytes) return text;
  let sizeBytes = 0;
  let length = 0;
  for (const character of text) {
    sizeBytes += bytesInJson(character);
    if (sizeBytes > maxBytes) break;
    length += character.length;
  }
  return text.slice(0, length);
}
