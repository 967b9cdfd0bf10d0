/**
 * The response formats of Apache ZooKeeper's contrib REST interface: JSON, XML and plain bytes. See its SPEC.txt and its
 * Jersey resources. Its JSONP format is not offered, because any website could load such a response as a script.
 */

export type Value = string | number | bigint | readonly string[];
export type Fields = Readonly<Record<string, Value | undefined>>;

export type Format = "json" | "xml" | "octet";

const types: readonly (readonly [type: string, form: Format])[] = [
  ["application/json", "json"],
  ["application/xml", "xml"],
  ["application/octet-stream", "octet"],
];

/** Returns the first supported format in `Accept`, or JSON if there is none. */
export function negotiateFormat(accept: string | undefined): Format {
  for (const item of (accept ?? "").split(",")) {
    const match = types.find(([type]) => item.trim().startsWith(type));
    if (match !== undefined) return match[1];
  }
  return "json";
}

export function serialize(name: string, fields: Fields, format: Format): string {
  if (format === "xml") return `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>${element(name, fields)}`;
  return jsonOf(fields);
}

export function contentTypeOf(format: Format): string {
  return types.find(([, item]) => item === format)?.[0] ?? "application/json";
}

/** Writes 64-bit session IDs as JSON numbers, as Apache's implementation does. */
function jsonOf(fields: Fields): string {
  const members = Object.entries(fields).flatMap(([name, value]) =>
    value === undefined ? [] : [`${JSON.stringify(name)}:${typeof value === "bigint" ? value : JSON.stringify(value)}`],
  );
  return `{${members.join(",")}}`;
}

function element(name: string, fields: Fields): string {
  const inner = Object.entries(fields).flatMap(([field, value]) => {
    if (value === undefined) return [];
    if (typeof value !== "object") return [`<${field}>${escapeXml(String(value))}</${field}>`];
    return [`<${field}>${value.map((item) => `<child>${escapeXml(item)}</child>`).join("")}</${field}>`];
  });
  return `<${name}>${inner.join("")}</${name}>`;
}

const entities: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", "\r": "&#13;" };

/** Escapes text for XML. Characters that XML 1.0 cannot represent become question marks. */
function escapeXml(text: string): string {
  const writable = text.replace(/(?![\t\n\r\x7f-\x9f])[\p{Cc}\ufffe\uffff]/gu, "?");
  return writable.replace(/[&<>\r]/g, (character) => entities[character] ?? character);
}
