import { escapeControls } from "@vivarium/core/runtime";

/** A JSON object whose entries are produced lazily, during serialization. */
export class Entries {
  readonly entries: Iterable<readonly [key: unknown, value: unknown]>;

  constructor(entries: Iterable<readonly [key: unknown, value: unknown]>) {
    this.entries = entries;
  }
}

/**
 * Serializes a value to JSON incrementally, so that a large one need not fit in memory or in one event-loop turn. A
 * bigint becomes a number (session IDs have 64 bits), a Map an object, and any other iterable an array.
 *
 * The whitespace matches Apache ZooKeeper's AdminServer, because scripts search for lines such as `"znode_count" : 7`.
 */
export function* json(value: unknown, margin = "\n"): Generator<string, void, void> {
  if (typeof value === "bigint") yield String(value);
  else if (value === null || typeof value !== "object") yield escapeControls(JSON.stringify(value ?? null));
  else if (value instanceof Map) yield* object(value, margin);
  else if (value instanceof Entries) yield* object(value.entries, margin);
  else if (Symbol.iterator in value) yield* list(value as Iterable<unknown>, margin);
  else yield* object(Object.entries(value), margin);
}

function* list(items: Iterable<unknown>, margin: string): Generator<string, void, void> {
  let separator = "[ ";
  for (const item of items) {
    yield separator;
    yield* json(item, margin);
    separator = ", ";
  }
  yield separator === "[ " ? "[ ]" : " ]";
}

function* object(entries: Iterable<readonly [unknown, unknown]>, margin: string): Generator<string, void, void> {
  const inner = `${margin}  `;
  let separator = "{";
  for (const [key, value] of entries) {
    yield `${separator}${inner}${escapeControls(JSON.stringify(String(key)))} : `;
    yield* json(value, inner);
    separator = ",";
  }
  yield separator === "{" ? "{ }" : `${margin}}`;
}
