/**
 * Values as JSON, piece by piece, so that a long one need not be whole in memory, nor be made in one turn of the event
 * loop. Beyond JSON's own kinds there is what servers have: a bigint is a number (session ids have 64 bits), a Map an
 * object, any other iterable a list.
 *
 * Spaces and line ends are those of Apache ZooKeeper's admin server, because scripts look for lines such as
 * `"znode_count" : 7`.
 */
import { escapeControls } from "@vivarium/core/runtime";

/** An object whose entries are made when they are written. */
export class Entries {
  readonly entries: Iterable<readonly [key: unknown, value: unknown]>;

  constructor(entries: Iterable<readonly [key: unknown, value: unknown]>) {
    this.entries = entries;
  }
}

export function* json(value: unknown, margin = "\n"): Generator<string, void, void> {
  if (typeof value === "bigint") yield String(value);
  else if (value === null || typeof value !== "object") yield escapeControls(JSON.stringify(value ?? null));
  else if (value instanceof Map) yield* object(value, margin);
  else if (value instanceof Entries) yield* object(value.entries, margin);
  else if (Symbol.iterator in value) yield* list(value as Iterable<unknown>, margin);
  else yield* object(Object.entries(value), margin);
}

function* list(items: Iterable<unknown>, margin: string): Generator<string, void, void> {
  let before = "[ ";
  for (const item of items) {
    yield before;
    yield* json(item, margin);
    before = ", ";
  }
  yield before === "[ " ? "[ ]" : " ]";
}

function* object(entries: Iterable<readonly [unknown, unknown]>, margin: string): Generator<string, void, void> {
  const inner = `${margin}  `;
  let before = "{";
  for (const [key, value] of entries) {
    yield `${before}${inner}${escapeControls(JSON.stringify(String(key)))} : `;
    yield* json(value, inner);
    before = ",";
  }
  yield before === "{" ? "{ }" : `${margin}}`;
}
