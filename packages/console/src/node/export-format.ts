/** The export file format, shared with the `export` and `import` commands of `vivarium shell`. */
import { aclEntryOf, aclText, bytesOf, type Child, type EncodedData, type Operation } from "../gateway/nodes.ts";
import { isMasked, pathBelow } from "./subtree.ts";

/** Entries by path relative to the exported znode, which is "/". */
export type ExportFile = Record<string, string | null | Entry>;

interface Entry {
  readonly data?: string | null;
  readonly encoding?: "base64";
  /** Omitted for the open ACL, `world:anyone:rwcda`. */
  readonly acl?: readonly string[];
  readonly container?: boolean;
  readonly ttl?: number;
}

/** Converts a znode to its entry: plain text where possible, otherwise an object. */
export function entryOf({ text, base64, acl = [] }: Child): ExportFile[string] {
  const aclTexts = acl.map(aclText);
  const isOpen = aclTexts.join() === "world:anyone:rwcda";
  if (isOpen && base64 === undefined) return text ?? null;
  return {
    data: base64 ?? text ?? null,
    ...(base64 !== undefined && { encoding: "base64" }),
    ...(!isOpen && { acl: aclTexts }),
  };
}

export interface ImportPlan {
  readonly creates: readonly Operation[];
  readonly updates: readonly Operation[];
  readonly unchanged: number;
}

/** Compares the file with the current subtree. Updates are conditional on the versions in `subtree`. */
export function planImport(path: string, file: ExportFile, subtree: readonly Child[]): ImportPlan {
  if (typeof file !== "object" || file === null)
    throw new Error("Invalid export file: expected an object with one path per node.");
  const existing = new Map(subtree.map((node) => [`/${node.name}`, node]));
  const [creates, updates]: Operation[][] = [[], []];
  let unchanged = 0;
  for (const relativePath of Object.keys(file).sort()) {
    if (!relativePath.startsWith("/"))
      throw new Error(`Invalid path "${relativePath}" in the file: it must begin with /.`);
    const importedData = encodedDataOf(file[relativePath] ?? null);
    const targetPath = pathBelow(path, relativePath.slice(1));
    const existingNode = existing.get(relativePath);
    if (existingNode === undefined)
      creates?.push({
        op: "create",
        path: targetPath,
        ...importedData,
        ...createOptionsOf(targetPath, file[relativePath] ?? null),
      });
    else if (String(bytesOf(existingNode) ?? "") === String(bytesOf(importedData) ?? "")) unchanged++;
    else
      updates?.push({
        op: "set",
        path: targetPath,
        ...(existingNode.stat && { version: existingNode.stat.version }),
        ...importedData,
      });
  }
  return { creates: creates ?? [], updates: updates ?? [], unchanged };
}

/** The options that apply only when a znode is created. */
function createOptionsOf(path: string, entry: ExportFile[string]) {
  const { acl, container, ttl }: Entry = typeof entry === "object" && entry !== null ? entry : {};
  if (acl?.map(aclEntryOf).some(isMasked))
    throw new Error(
      `The ACL for ${path} has a masked password hash. Export it as its administrator, or edit the file.`,
    );
  return {
    ...(acl && { acl: acl.map(aclEntryOf) }),
    ...(container && { kind: "container" as const }),
    ...(ttl && { ttlMs: ttl }),
  };
}

function encodedDataOf(entry: ExportFile[string]): EncodedData {
  if (entry === null || entry === undefined) return {};
  if (typeof entry !== "object") return { text: String(entry) };
  if (entry.data === null || entry.data === undefined) return {};
  return entry.encoding === "base64" ? { base64: entry.data } : { text: String(entry.data) };
}
