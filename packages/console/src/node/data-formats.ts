/** Converts znode data to and from editable text. In every format, unedited data round-trips unchanged. */
import { hexDumpRows } from "@vivarium/core/base";
import { toBase64 } from "@vivarium/tree-sync";

export const FORMATS = ["text", "json", "yaml", "xml", "properties", "hex", "base64"] as const;
export type Format = (typeof FORMATS)[number];

export const formatNames: Readonly<Record<Format, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  xml: "XML",
  properties: "Properties",
  hex: "Hex",
  base64: "Base64",
};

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

/** Detects the most likely format from the data and the znode's name. */
export function detectFormat(bytes: Uint8Array, name: string): Format {
  if (!isText(bytes)) return "hex";
  const text = utf8.decode(bytes).trim();
  if (/^[[{]/.test(text) && prettyPrint(text, "json") !== undefined) return "json";
  if (/^<[\w?!]/.test(text)) return "xml";
  if (/\.ya?ml$/.test(name) || /^(---|[\w.-]+:( |\n))/.test(text)) return "yaml";
  if (/\.(properties|conf|cfg|ini)$/.test(name) || /^[\w.-]+ *= *\S/.test(text)) return "properties";
  return "text";
}

export function toText(bytes: Uint8Array, format: Format): string {
  if (format === "hex") return hexText(bytes);
  if (format === "base64") return toBase64(bytes).replace(/(.{76})(?=.)/g, "$1\n");
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

/**
 * Converts edited text back to bytes.
 * @throws Error if the text is not valid hex or Base64
 */
export function fromText(text: string, format: Format): Uint8Array {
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
