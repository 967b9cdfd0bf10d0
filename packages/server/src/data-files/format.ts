/** Formats values from data files, either as single-line text without terminal control characters or as JSON values. */
import { isUtf8 } from "node:buffer";
import { type ACL, permsText, type Zxid, zxidHex } from "@vivarium/core/protocol";

/** Returns the data as a string if it is valid UTF-8, and otherwise as base64 with `encoding` set. */
export function dataFields(data: Uint8Array | null): { data: string | null; encoding?: "base64" } {
  if (data === null) return { data: null };
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  const text = bytes.toString();
  // U+FFFD replaces invalid bytes, but valid data can also contain it.
  if (!text.includes("\ufffd") || isUtf8(data)) return { data: text };
  return { data: bytes.toString("base64"), encoding: "base64" };
}

/** Formats an ACL entry, for example as "world:anyone:cdrwa". */
export const aclText = ({ id, perms }: ACL): string => `${id.scheme}:${id.id}:${permsText(perms)}`;

export const zxidText = (zxid: Zxid): string => `0x${zxidHex(zxid)}`;

/** Formats a session ID as unsigned hex, as servers log it. Records store it as a signed number. */
export function sessionText(id: bigint): string {
  const cachedText = sessionTexts.get(id);
  if (cachedText !== undefined) return cachedText;
  const text = `0x${BigInt.asUintN(64, id).toString(16)}`;
  if (sessionTexts.size === MAX_CACHED_SESSIONS) sessionTexts.clear();
  sessionTexts.set(id, text);
  return text;
}

/** Formatted session IDs, cached because a log repeats the same few IDs. */
const sessionTexts = new Map<bigint, string>();
const MAX_CACHED_SESSIONS = 1000;

/** Quotes a string, escaping terminal control characters and bidirectional text controls. */
export function quoted(text: string): string {
  if (HARMLESS.test(text)) return `"${text}"`;
  const json = JSON.stringify(text);
  return json.replace(CONTROL_CHARACTERS, escaped);
}

/** Quotes a path only if it contains whitespace, quotes or control characters. */
export const pathText = (path: string): string => (path === "" || NEEDS_QUOTES.test(path) ? quoted(path) : path);

/** The fast path: printable ASCII that needs no escaping. */
const HARMLESS = /^[ !#-[\]-~]*$/;
const NEEDS_QUOTES = /[\p{C}\p{Z}"]/u;
const CONTROL_CHARACTERS = /[\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;
const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** Formats text in quotes, and binary data as unquoted base64. */
export function dataText(data: Uint8Array | null): string {
  if (data === null) return "null";
  const { data: text, encoding } = dataFields(data);
  return encoding === undefined ? quoted(text ?? "") : `base64:${text}`;
}
