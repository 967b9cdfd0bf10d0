/** Converts znode data to and from editable text. In every format, unedited data round-trips unchanged. */
import { hexDumpRows } from "@vivarium/core/base";
import { toBase64 } from "@vivarium/tree-sync";

export const FORMATS = ["text", "json", "yaml", "xml", "properties", "hex", "base64", "int32", "int64"] as const;
export type Format = (typeof FORMATS)[number];

export const formatNames: Readonly<Record<Format, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  xml: "XML",
  properties: "Properties",
  hex: "Hex",
  base64: "Base64",
  int32: "32-bit integer",
  int64: "64-bit integer",
};

/** The sizes of Java's big-endian `int` and `long`, in which the counters of Vivarium and Curator are stored. */
const INTEGER_BYTES: Readonly<Partial<Record<Format, number>>> = { int32: 4, int64: 8 };

/** Whether the format is a notation for bytes, so that invalid text has no bytes to save. */
export const isBinary = (format: Format): boolean => hasFixedRows(format) || format in INTEGER_BYTES;

/** Returns the formats that can represent the data. */
export function formatsFor(bytes: Uint8Array): Format[] {
  const hasText = isText(bytes);
  return FORMATS.filter((format) =>
    isBinary(format) ? (INTEGER_BYTES[format] ?? bytes.length) === bytes.length : hasText,
  );
}

/** Whether the format has rows of a fixed width, which scroll sideways instead of wrapping. */
export const hasFixedRows = (format: Format): boolean => format === "hex" || format === "base64";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function isText(bytes: Uint8Array): boolean {
  // NUL bytes are valid UTF-8, but indicate binary data.
  if (bytes.includes(0)) return false;
  try {
    utf8.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** Returns the integer format of data that looks like a counter. Counters do not exceed 2^53, but most hashes do. */
export function detectInteger(bytes: Uint8Array): Format | undefined {
  const format = FORMATS.find((candidate) => INTEGER_BYTES[candidate] === bytes.length);
  if (format === undefined || !Number.isSafeInteger(Number(integerOf(bytes)))) return undefined;
  return isText(bytes) && !/[^\P{Cc}\t\n\r]/u.test(utf8.decode(bytes)) ? undefined : format;
}

/** Detects the most likely format from the data and the znode's name. */
export function detectFormat(bytes: Uint8Array, name: string): Format {
  const integer = detectInteger(bytes);
  if (integer !== undefined) return integer;
  if (!isText(bytes)) return "hex";
  const text = utf8.decode(bytes).trim();
  if (/^[[{]/.test(text) && prettyPrint(text, "json") !== undefined) return "json";
  if (/^<[\w?!]/.test(text)) return "xml";
  if (/\.ya?ml$/.test(name) || /^(---|[\w.-]+:( |\n))/.test(text)) return "yaml";
  if (/\.(properties|conf|cfg|ini)$/.test(name) || /^[\w.-]+ *= *\S/.test(text)) return "properties";
  return "text";
}

export function toText(bytes: Uint8Array, format: Format): string {
  if (format in INTEGER_BYTES) return String(integerOf(bytes));
  if (format === "hex") return hexText(bytes);
  if (format === "base64") return toBase64(bytes).replace(/(.{76})(?=.)/g, "$1\n");
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

/**
 * Converts edited text back to bytes.
 * @throws Error if the text is not valid in a binary format
 */
export function fromText(text: string, format: Format): Uint8Array {
  const sizeBytes = INTEGER_BYTES[format];
  if (sizeBytes !== undefined) return integerBytes(text.trim(), sizeBytes);
  if (format === "hex") return hexBytes(text);
  if (format !== "base64") return new TextEncoder().encode(text);
  try {
    return Uint8Array.from(atob(text.replace(/\s/g, "")), (letter) => letter.charCodeAt(0));
  } catch {
    throw new Error("Invalid Base64: use letters, digits, + and / in groups of four, with = only at the end.");
  }
}

/** Syntax checks by format. Each throws on invalid text. */
const checks: Readonly<Partial<Record<Format, (text: string) => unknown>>> = {
  json: (text) => JSON.parse(text),
  async yaml(text) {
    const [error] = (await import("yaml")).parseAllDocuments(text).flatMap(({ errors }) => errors);
    if (error !== undefined) throw new Error(error.message.replace(/:\n.*/s, "."));
  },
  xml(text) {
    const error = new DOMParser().parseFromString(text, "application/xml").querySelector("parsererror");
    if (error !== null) throw new Error((error.querySelector("div") ?? error).textContent ?? "Invalid XML.");
  },
  properties(text) {
    // A malformed Unicode escape is the only syntax error in Java's `Properties.load`.
    const nth = text
      .split("\n")
      .findIndex((line) => /^(?!\s*[#!]).*\\u(?![\da-fA-F]{4})/.test(line.replaceAll("\\\\", "")));
    if (nth !== -1) throw new Error(`Line ${nth + 1}: \\u needs four hexadecimal digits.`);
  },
};

/** Returns the syntax error in `text`, or undefined if it is valid. */
export async function findSyntaxError(text: string, format: Format): Promise<string | undefined> {
  try {
    fromText(text, format);
    await checks[format]?.(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function integerOf(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return bytes.length === INTEGER_BYTES.int32 ? BigInt(view.getInt32(0)) : view.getBigInt64(0);
}

function integerBytes(text: string, sizeBytes: number): Uint8Array {
  const limit = 2n ** BigInt(8 * sizeBytes - 1);
  const value = /^-?\d{1,19}$/.test(text) ? BigInt(text) : undefined;
  if (value === undefined || value < -limit || value >= limit) {
    throw new Error(`Enter an integer from ${-limit} to ${limit - 1n}.`);
  }
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, value);
  return bytes.slice(-sizeBytes);
}

/** Formats bytes like `hexdump -C`: "00000010  48 65 6c 6c 6f  |Hello|". */
function hexText(bytes: Uint8Array): string {
  const lines = hexDumpRows(bytes).map(({ offset, hex, ascii }) => `${offset}  ${hex}  |${ascii}|`);
  return lines.join("\n");
}

/** Parses a hex dump. The offset and ASCII columns are ignored. */
function hexBytes(text: string): Uint8Array {
  const pairs = text.split("\n").flatMap((line, nth) => {
    const digits = line.replace(/^[\da-f]{8} {2}/i, "").replace(/\|.*/s, "");
    const linePairs = digits.trim() === "" ? [] : digits.trim().split(/\s+/);
    const invalidPair = linePairs.find((pair) => !/^[\da-f]{2}$/i.test(pair));
    if (invalidPair !== undefined)
      throw new Error(`Line ${nth + 1}: "${invalidPair}" is not a byte: write two hex digits, 00 to ff.`);
    return linePairs;
  });
  return Uint8Array.from(pairs, (pair) => Number.parseInt(pair, 16));
}

/** Pretty-prints JSON. Returns undefined for invalid JSON and for other formats. */
export function prettyPrint(text: string, format: Format): string | undefined {
  if (format !== "json") return undefined;
  try {
    JSON.parse(text);
    // Replace strings and numbers with placeholders first, because `JSON.parse` would round large numbers.
    const tokens: string[] = [];
    // regex-exception: the text is valid JSON, so each string ends and no attempt fails.
    const skeleton = text.replace(/"(?:[^"\\]|\\.)*"|[-\d][\d.eE+-]*/g, (token) => `"w${tokens.push(token) - 1}"`);
    return JSON.stringify(JSON.parse(skeleton), null, 2).replace(/"w(\d+)"/g, (_, nth) => tokens[nth] ?? "");
  } catch {
    return undefined;
  }
}

/**
 * Whether the path suggests a secret. The console masks such data until the user reveals it. This only prevents
 * shoulder surfing; use ACLs for access control.
 */
export const isSecret = (path: string): boolean => /passw|pwd|secret/i.test(path);
