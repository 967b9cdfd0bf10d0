/** Validates queries and JSON bodies with work and memory that are bounded whatever the caller sends. */
import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { Problem } from "./problem.ts";

/** The maximum number of validation errors in one response. */
const MAX_ISSUES = 10;
/** The maximum length of an error's location and of its message. Both can quote keys of the input. */
const MAX_ISSUE_CHARACTERS = 200;
/**
 * The maximum number of values in a JSON body. A value can take two bytes in the body and a hundred on the heap. A
 * megabyte of operations or ACL entries has half as many.
 */
const MAX_JSON_VALUES = 250_000;
/** The estimated memory of one value, with the copies that validation and the ZooKeeper client make. */
const VALUE_BYTES = 64;

/**
 * Returns the parsed value.
 * @throws Problem 400
 */
export function validate(schema: z.ZodType | undefined, value: unknown, subject: string): unknown {
  const result = schema?.safeParse(value);
  if (result === undefined || result.success) return result?.data;
  const issues = result.error.issues
    .slice(0, MAX_ISSUES)
    .map(({ path, message }) => ({ at: shortened(path.join(".")), message: shortened(message) }));
  const sentences = issues.map(({ at, message }) => (at === "" ? message : `${at}: ${message}`));
  throw new Problem(400, `${subject} is invalid. ${sentences.join("; ")}`, { members: { issues } });
}

const shortened = (text: string): string =>
  text.length > MAX_ISSUE_CHARACTERS ? `${text.slice(0, MAX_ISSUE_CHARACTERS)}…` : text;

/**
 * Parses and validates a JSON body, and charges the memory of the result to the request.
 * @throws Problem 400, 413 if it has too many values, or the error of `reserveMemory`
 */
export function parseBody(schema: z.ZodType, bytes: Buffer, reserveMemory: (bytes: number) => void): unknown {
  if (!isUtf8(bytes)) throw new Problem(400, "The body is not valid UTF-8. Send binary data as base64.");
  const { valueCount, keyCount } = countValues(bytes);
  if (valueCount > MAX_JSON_VALUES) {
    throw new Problem(413, `The body has more than ${MAX_JSON_VALUES} JSON values. Split it into several requests.`);
  }
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString("utf8"));
  } catch (error) {
    throw new Problem(400, `The body is not JSON: ${(error as Error).message}`);
  }
  const body = validate(schema, value, "The body");
  checkLossless(value, keyCount);
  reserveMemory(bytes.length + valueCount * VALUE_BYTES);
  return body;
}

/**
 * Refuses a repeated key, of which `JSON.parse` keeps the last, and a string that UTF-8 cannot represent.
 * @param keyCount the number of keys in the JSON text
 */
function checkLossless(parsed: unknown, keyCount: number): void {
  let parsedKeyCount = 0;
  const pending = [parsed];
  while (pending.length > 0) {
    const value = pending.pop();
    if (typeof value === "string" && /\p{Surrogate}/u.test(value)) {
      throw new Problem(400, "A string in the body has an unpaired surrogate. Send binary data as base64.");
    }
    if (typeof value !== "object" || value === null) continue;
    const members = Object.values(value);
    if (!Array.isArray(value)) parsedKeyCount += members.length;
    for (const member of members) pending.push(member);
  }
  if (parsedKeyCount < keyCount) throw new Problem(400, "An object in the body has a key twice. Send each key once.");
}

const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE, COLON] = Buffer.from('"\\,[{:');

/** Returns an upper bound on the number of values in a JSON text, and the number of keys, without allocating any. */
function countValues(json: Buffer): { valueCount: number; keyCount: number } {
  let valueCount = 1;
  let keyCount = 0;
  let isInString = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === QUOTE) isInString = !isInString;
    else if (byte === BACKSLASH) at++;
    else if (!isInString && (byte === COMMA || byte === BRACKET || byte === BRACE)) valueCount++;
    else if (!isInString && byte === COLON) keyCount++;
  }
  return { valueCount, keyCount };
}

/**
 * Makes the validation of a list stop after the errors that a response reports. Zod alone builds an error for every
 * invalid element, at about a kilobyte each. Every list in a request body must be wrapped in this.
 */
export function stoppingEarly<List extends z.ZodArray<z.ZodType>>(list: List) {
  return z.preprocess(
    (value) =>
      Array.isArray(value) ? untilEnoughErrors(value, (item) => list.element.safeParse(item).success) : value,
    list,
  );
}

/** Like {@link stoppingEarly}, for an object with arbitrary keys. */
export function recordOf<Value extends z.ZodType>(valueSchema: Value) {
  const isValid = ([, item]: [string, unknown]) => valueSchema.safeParse(item).success;
  return z.preprocess(
    (value) => {
      const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
      return isObject ? Object.fromEntries(untilEnoughErrors(Object.entries(value), isValid)) : value;
    },
    z.record(z.string(), valueSchema),
  );
}

/** Drops the items after the last one that can be reported. What remains is invalid if anything was dropped. */
function untilEnoughErrors<T>(items: T[], isValid: (item: T) => boolean): T[] {
  if (items.length <= MAX_ISSUES) return items;
  let errors = 0;
  const last = items.findIndex((item) => !isValid(item) && ++errors === MAX_ISSUES);
  return last === -1 ? items : items.slice(0, last + 1);
}
