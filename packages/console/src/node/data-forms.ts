/**
 * How a node's bytes are shown, and how what somebody types becomes bytes again. Whatever form is chosen, bytes that nobody
 * has touched come back as they were.
 */
import { toBase64 } from "../gateway/nodes.ts";

export const FORMS = ["text", "json", "yaml", "xml", "properties", "hex", "base64"] as const;
export type Form = (typeof FORMS)[number];

export const formNames: Readonly<Record<Form, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  xml: "XML",
  properties: "Properties",
  hex: "Hex",
  base64: "Base64",
};

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function isText(bytes: Uint8Array): boolean {
  // Zeros are valid UTF-8, and no text.
  if (bytes.includes(0)) return false;
  try {
    utf8.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** Which of them fits best. */
export function formOf(bytes: Uint8Array, name: string): Form {
  if (!isText(bytes)) return "hex";
  const text = utf8.decode(bytes).trim();
  if (/^[[{]/.test(text) && tidied(text, "json") !== undefined) return "json";
  if (/^<[\w?!]/.test(text)) return "xml";
  if (/\.ya?ml$/.test(name) || /^(---|[\w.-]+:( |\n))/.test(text)) return "yaml";
  if (/\.(properties|conf|cfg|ini)$/.test(name) || /^[\w.-]+ *= *\S/.test(text)) return "properties";
  return "text";
}

export function show(bytes: Uint8Array, form: Form): string {
  if (form === "hex") return hexText(bytes);
  if (form === "base64") return toBase64(bytes).replace(/(.{76})(?=.)/g, "$1\n");
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

/** @throws Error with what is wrong */
export function read(text: string, form: Form): Uint8Array {
  if (form === "hex") return hexBytes(text);
  if (form !== "base64") return new TextEncoder().encode(text);
  try {
    return Uint8Array.from(atob(text.replace(/\s/g, "")), (letter) => letter.charCodeAt(0));
  } catch {
    throw new Error("This is no Base64: it has letters, digits, + and /, four at a time, and = only at the end.");
  }
}

/** Each throws what is wrong. */
const checks: Readonly<Partial<Record<Form, (text: string) => unknown>>> = {
  json: (text) => JSON.parse(text),
  async yaml(text) {
    const [error] = (await import("yaml")).parseAllDocuments(text).flatMap(({ errors }) => errors);
    if (error !== undefined) throw new Error(error.message.replace(/:\n.*/s, "."));
  },
  xml(text) {
    const error = new DOMParser().parseFromString(text, "application/xml").querySelector("parsererror");
    if (error !== null) throw new Error((error.querySelector("div") ?? error).textContent ?? "This is no XML.");
  },
  properties(text) {
    // The one thing that Java refuses.
    const nth = text
      .split("\n")
      .findIndex((line) => /^(?!\s*[#!]).*\\u(?![\da-fA-F]{4})/.test(line.replaceAll("\\\\", "")));
    if (nth !== -1) throw new Error(`Line ${nth + 1}: \\u needs four hexadecimal digits.`);
  },
};

/** What keeps a text from being of its form; undefined: nothing. */
export async function problemIn(text: string, form: Form): Promise<string | undefined> {
  try {
    read(text, form);
    await checks[form]?.(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

const LINE = 16;

/** "00000010  48 65 6c 6c 6f  |Hello|", as hexdump -C has it. */
function hexText(bytes: Uint8Array): string {
  const lines = Array.from({ length: Math.ceil(bytes.length / LINE) }, (_, nth) => {
    const some = [...bytes.subarray(nth * LINE, (nth + 1) * LINE)];
    const pairs = some.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const letters = some.map((byte) => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    return `${(nth * LINE).toString(16).padStart(8, "0")}  ${pairs.padEnd(LINE * 3 - 1)}  |${letters}|`;
  });
  return lines.join("\n");
}

/** Pairs of digits; what stands before them and behind them is there to be read by people. */
function hexBytes(text: string): Uint8Array {
  const pairs = text.split("\n").flatMap((line, nth) => {
    const digits = line.replace(/^[\da-f]{8} {2}/i, "").replace(/\|.*$/, "");
    const found = digits.trim() === "" ? [] : digits.trim().split(/\s+/);
    const wrong = found.find((pair) => !/^[\da-f]{2}$/i.test(pair));
    if (wrong !== undefined) throw new Error(`Line ${nth + 1}: "${wrong}" is no byte: write two digits, 00 to ff.`);
    return found;
  });
  return Uint8Array.from(pairs, (pair) => Number.parseInt(pair, 16));
}

/** The same, laid out for people; undefined where nobody can. */
export function tidied(text: string, form: Form): string | undefined {
  if (form !== "json") return undefined;
  try {
    JSON.parse(text);
    // Names and values stand aside meanwhile: as numbers of JavaScript, long ones would lose digits.
    const words: string[] = [];
    const frame = text.replace(/"(?:[^"\\]|\\.)*"|[-\d][\d.eE+-]*/g, (word) => `"w${words.push(word) - 1}"`);
    return JSON.stringify(JSON.parse(frame), null, 2).replace(/"w(\d+)"/g, (_, nth) => words[nth] ?? "");
  } catch {
    return undefined;
  }
}

/** Its data is covered until somebody asks for it, against looks over the shoulder. Only ACLs protect it. */
export const isSecret = (path: string): boolean => /passw|pwd|secret/i.test(path);
