/** The text of DIGEST-MD5's tokens: `name=value,name="quoted value"`, in any order. RFC 2831, section 7.1. */
import { SaslError } from "./conversation.ts";

/** The longest token that the RFC allows. */
const MAX_BYTES = 4096;
/** Blanks behind = are taken all at once: giving them back one by one would take quadratic time. */
const DIRECTIVE =
  /[ \t\r\n]*([A-Za-z0-9-]+)[ \t]*=[ \t]*(?![ \t])(?:"((?:[^"\\]|\\[\s\S])*)"|([^",\s]*))[ \t\r\n]*(?:,|$)/y;

/** Values by name in lower case, decoded by what `charset` says. A name that comes twice counts once, the first time. */
export function readDirectives(token: Uint8Array): Map<string, string> {
  if (token.length > MAX_BYTES) throw new SaslError(`a DIGEST-MD5 token of ${token.length} bytes`);
  const text = Buffer.from(token).toString("latin1");
  const values = new Map<string, string>();
  let at = 0;
  while (at < text.length) {
    DIRECTIVE.lastIndex = at;
    const match = DIRECTIVE.exec(text);
    if (match === null) throw new SaslError("a DIGEST-MD5 token that cannot be read");
    at = DIRECTIVE.lastIndex;
    const [, name = "", quoted, bare = ""] = match;
    const key = name.toLowerCase();
    if (!values.has(key)) values.set(key, quoted?.replace(/\\([\s\S])/g, "$1") ?? bare);
  }
  if (values.get("charset")?.toLowerCase() !== "utf-8") return values;
  return new Map([...values].map(([name, value]) => [name, Buffer.from(value, "latin1").toString("utf8")]));
}

/** Values of these names are quoted, as Java's SASL does it. */
const QUOTED = new Set(["username", "realm", "nonce", "cnonce", "digest-uri", "authzid"]);

export function writeDirectives(values: Readonly<Record<string, string>>): Uint8Array {
  const parts = Object.entries(values).map(([name, value]) =>
    QUOTED.has(name) ? `${name}="${value.replace(/["\\]/g, "\\$&")}"` : `${name}=${value}`,
  );
  return Buffer.from(parts.join(","), "utf8");
}
