/**
 * The forms in which the REST interface of Apache ZooKeeper's contrib directory answers: JSON, JSON in a call, XML, text.
 * Facts: its SPEC.txt, and the answers of its Jersey resources.
 */

export type Value = string | number | bigint | readonly string[];
export type Fields = Readonly<Record<string, Value | undefined>>;

export type Form = "json" | "javascript" | "xml" | "octet";

const types: readonly (readonly [type: string, form: Form])[] = [
  ["application/json", "json"],
  ["application/javascript", "javascript"],
  ["application/xml", "xml"],
  ["application/octet-stream", "octet"],
];

/** The first form in `Accept` that is supported and allowed; JSON if there is none. */
export function formOf(accept: string | undefined, allowsJsonp = false): Form {
  for (const one of (accept ?? "").split(",")) {
    const found = types.find(([type]) => one.trim().startsWith(type));
    if (found !== undefined && (allowsJsonp || found[1] !== "javascript")) return found[1];
  }
  return "json";
}

export function written(name: string, fields: Fields, form: Form, callback: string | undefined): string {
  if (form === "xml") return `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>${element(name, fields)}`;
  const json = jsonOf(fields);
  return form === "javascript" ? `${callback ?? "callback"}(${json})` : json;
}

export function contentTypeOf(form: Form): string {
  return types.find(([, one]) => one === form)?.[0] ?? "application/json";
}

/** Session ids have 64 bits and are numbers all the same: that is how it has always been there. */
function jsonOf(fields: Fields): string {
  const members = Object.entries(fields).flatMap(([name, value]) =>
    value === undefined ? [] : [`${JSON.stringify(name)}:${typeof value === "bigint" ? value : JSON.stringify(value)}`],
  );
  return `{${members.join(",")}}`;
}

function element(name: string, fields: Fields): string {
  const inner = Object.entries(fields).flatMap(([field, value]) => {
    if (value === undefined) return [];
    if (typeof value !== "object") return [`<${field}>${escaped(String(value))}</${field}>`];
    return [`<${field}>${value.map((one) => `<child>${escaped(one)}</child>`).join("")}</${field}>`];
  });
  return `<${name}>${inner.join("")}</${name}>`;
}

const entities: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", "\r": "&#13;" };

/** What XML 1.0 has no way to write becomes a question mark. */
function escaped(text: string): string {
  const writable = text.replace(/(?![\t\n\r\x7f-\x9f])[\p{Cc}\ufffe\uffff]/gu, "?");
  return writable.replace(/[&<>\r]/g, (character) => entities[character] ?? character);
}
