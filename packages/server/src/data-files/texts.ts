/** How facts of files are written: for people on one line that no terminal obeys, for programs as JSON values. */
import { isUtf8 } from "node:buffer";
import { type ACL, permsText, type Zxid, zxidHex } from "@vivarium/core/protocol";

/** Data as a string where it is UTF-8, else in base64; `encoding` says which. */
export function dataFields(data: Uint8Array | null): { data: string | null; encoding?: "base64" } {
  if (data === null) return { data: null };
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  const text = bytes.toString();
  // The mark that stands for a bad byte may also have been written as such.
  if (!text.includes("\ufffd") || isUtf8(data)) return { data: text };
  return { data: bytes.toString("base64"), encoding: "base64" };
}

/** "world:anyone:cdrwa" */
export const aclText = ({ id, perms }: ACL): string => `${id.scheme}:${id.id}:${permsText(perms)}`;

export const zxidText = (zxid: Zxid): string => `0x${zxidHex(zxid)}`;

/** A session's id as servers write it; in records it has a sign. */
export function sessionText(id: bigint): string {
  const known = sessionTexts.get(id);
  if (known !== undefined) return known;
  const text = `0x${BigInt.asUintN(64, id).toString(16)}`;
  if (sessionTexts.size === MOST_SESSIONS) sessionTexts.clear();
  sessionTexts.set(id, text);
  return text;
}

/** A log names the same few again and again. */
const sessionTexts = new Map<bigint, string>();
const MOST_SESSIONS = 1000;

/** In quotes, with everything escaped that a terminal obeys, text from right to left included. */
export function quoted(text: string): string {
  if (HARMLESS.test(text)) return `"${text}"`;
  const json = JSON.stringify(text);
  return OBEYED.test(json) ? json.replace(ALL_OBEYED, escaped) : json;
}

/** Bare where it can be mistaken for nothing else. */
export const pathText = (path: string): string => (PLAIN_PATH.test(path) ? path : quoted(path));

/** What nearly all text is made of. */
const HARMLESS = /^[ !#-[\]-~]*$/;
const PLAIN_PATH = /^[^\p{C}\p{Z}"]+$/u;
const OBEYED = /[\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/;
const ALL_OBEYED = new RegExp(OBEYED, "g");
const escaped = (letter: string): string => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** Data that is no text is told apart from text by having no quotes. */
export function dataText(data: Uint8Array | null): string {
  if (data === null) return "null";
  const { data: text, encoding } = dataFields(data);
  return encoding === undefined ? quoted(text ?? "") : `base64:${text}`;
}
