/**
 * Returns all the text in a value, for a test that searches it for a secret. `JSON.stringify` would hide a secret in an error,
 * in a map or in bytes, and `inspect` one in bytes or in a long string.
 *
 * @example
 * assert.doesNotMatch(searchableText(logs.records), /hunter2/);
 */
export function searchableText(value: unknown, visited = new Set<unknown>()): string {
  if (typeof value !== "object" || value === null) return String(value);
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString();
  if (visited.has(value)) return "";
  visited.add(value);
  const parts =
    value instanceof Map || value instanceof Set
      ? [...value]
      : Object.getOwnPropertyNames(value).flatMap((name) => [name, Reflect.get(value, name)]);
  return parts.map((part) => searchableText(part, visited)).join("\n");
}
