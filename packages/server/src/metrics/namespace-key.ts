/** Figures by namespace, which is the first part of a path. Clients choose those, so their number and length have bounds. */
const MAX_NAMESPACES = 10_000;
const MAX_NAME_LENGTH = 255;
const OTHERS = "_others";

/** Under which key of these sums a path is counted. */
export function namespaceKey(sums: ReadonlyMap<string, number>, path: string): string {
  const name = path.slice(0, MAX_NAME_LENGTH + 2).split("/", 2)[1] ?? "";
  if (sums.has(name)) return name;
  if (name.length > MAX_NAME_LENGTH || sums.size >= MAX_NAMESPACES) return OTHERS;
  // A copy, for a slice keeps the whole path in memory.
  return Buffer.from(name).toString();
}
