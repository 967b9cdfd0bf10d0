/**
 * The maximum number of namespaces that are counted separately. A namespace is the first component of a path. Clients
 * choose paths, so both the number and the length of namespaces are limited.
 */
const MAX_NAMESPACES = 10_000;
const MAX_NAME_LENGTH = 255;
const OTHERS = "_others";

/** The key in `sums` under which a path is counted. */
export function namespaceKey(sums: ReadonlyMap<string, number>, path: string): string {
  const name = path.slice(0, MAX_NAME_LENGTH + 2).split("/", 2)[1] ?? "";
  if (sums.has(name)) return name;
  if (name.length > MAX_NAME_LENGTH || sums.size >= MAX_NAMESPACES) return OTHERS;
  // Copy the string, because a V8 slice would keep the entire path in memory.
  return Buffer.from(name).toString();
}
