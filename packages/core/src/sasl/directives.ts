/** The format of DIGEST-MD5 tokens: `name=value,name="quoted value"`, in any order. See RFC 2831, section 7.1. */
import { SaslError } from "./exchange.ts";

/** The longest token that the RFC allows. */
const MAX_BYTES = 4096;
/**
 * Matches one `name=value` directive. The lookahead forces the match to consume all spaces after `=`, because
 * backtracking over them would take quadratic time.
 */
const DIRECTIVE =
  /[ \t\r\n]*([A-Za-z0-9-]+)[ \t]*=[ \t]*(?![ \t])(?:"((?:[^"\\]|\\[\s\S])*)"|([^",\s]*))[ \t\r\n]*(?:,|$)/y;

/** Parses a token into values by lowercase name, decoded according to `charset`. The first of duplicate names wins. */
export function readDirectives(token: Uint8Array): Map<string, string> {
  if (token.length > MAX_BYTES)
    throw new SaslError(`a DIGEST-MD5 token of ${token.length} bytes exceeds the limit of ${MAX_BYTES}`);
  const text = Buffer.from(token).toString("latin1");
  const values = new Map<string, string>();
  let at = 0;
  while (at < text.length) {
    DIRECTIVE.lastIndex = at;
    const match = DIRECTIVE.exec(text);
    if (match === null) throw new SaslError("malformed DIGEST-MD5 token");
    at = DIRECTIVE.lastIndex;
    const [, name = "", quoted, bare = ""] = match;
    const key = name.toLowerCase();
    if (!values.has(key)) values.set(key, quoted?.replace(/\\([\s\S])/g, "$1") ?? bare);
  }
  if (values.get("charset")?.toLowerCase() !== "utf-8") return values;
  return new Map([...values].map(([name, value]) => [name, Buffer.from(value, "latin1").toString("utf8")]));
}

/** The directives whose values are quoted, as in Java's SASL implementation. */
const QUOTED = new Set(["username", "realm", "nonce", "cnonce", "digest-uri", "authzid"]);

export function writeDirectives(values: Readonly<Record<string, string>>): Uint8Array {
  const parts = Object.entries(values).map(([name, value]) =>
    QUOTED.has(name) ? `${name}="${value.replace(/["\\]/g, "\\$&")}"` : `${name}=${value}`,
  );
  return Buffer.from(parts.join(","), "utf8");
}
