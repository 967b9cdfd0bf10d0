/** Prepares exports and imports for their dialogs. The file format is the one of `vivarium shell`. */
import {
  absolutePath,
  type Change,
  checkChanges,
  type Entry,
  entriesOf,
  HIDDEN_LIFETIMES,
  hasMaskedHash,
  hidesLifetimes,
  keptLifetimesWarning,
  type LiveTree,
  overwrites,
  parseTreeFile,
  planChanges,
  writeEntries,
} from "@vivarium/tree-sync";
import { formatCount, formatSize } from "../components/format.ts";
import { aclOf } from "../gateway/gateway-store.ts";
import type { AclEntry } from "../gateway/nodes.ts";
import { isGzip, tryGunzip } from "./gzip.ts";

/** A file is parsed as one string, and browsers limit the length of a string to about this. */
const MAX_FILE_BYTES = 500 << 20;

/**
 * Returns the JSON text of an export, and warnings about what it lacks. Unlike the shell's, it includes the open ACL, so
 * that an import can give that back to an existing node.
 */
export async function exportOf({
  root,
  entries,
  skipped,
}: LiveTree): Promise<{ chunks: string[]; warnings: string[] }> {
  if (entries.size === 0) throw new Error(`Nothing was exported: ${root} is ${skipped.get(root) ?? "missing"}.`);
  const chunks: string[] = [];
  const exported = [...entries].map(
    ([path, entry]) => [path, path === "" ? { ...entry, exportedFrom: root } : entry] as const,
  );
  for await (const chunk of writeEntries(exported, false)) chunks.push(chunk);
  const warnings: string[] = [];
  const unreadable = [...skipped.values()].filter((reason) => reason === "not readable with your permissions");
  if (unreadable.length > 0)
    warnings.push(`Skipped ${formatCount(unreadable.length, "node")} that you cannot read, and their descendants.`);
  const masked = [...entries.values()].filter(({ acl }) => hasMaskedHash(acl));
  if (masked.length > 0)
    warnings.push(
      `The file cannot be imported: it has masked password hashes for ${formatCount(masked.length, "node")}. Export it with the admin permission.`,
    );
  if (hidesLifetimes(entries)) warnings.push(HIDDEN_LIFETIMES);
  return { chunks, warnings };
}

/** Returns the entries of an exported file. Throws if the file is invalid. */
export async function readExport(file: File): Promise<Map<string, Entry>> {
  const limit = formatSize(MAX_FILE_BYTES);
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than ${limit}. Import it in parts.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const content = isGzip(bytes) ? await tryGunzip(bytes, MAX_FILE_BYTES) : bytes;
  if (content === undefined) throw new Error(`${file.name} is damaged, or expands to more than ${limit}.`);
  const isJson = /^\s*\{/.test(new TextDecoder().decode(content));
  return entriesOf(await parseTreeFile(content, file.name, !isJson), file.name);
}

export interface ImportPlan {
  /** The ancestors of the destination that the import creates, parents first. */
  readonly missingParents: readonly string[];
  /** New nodes, raised sequence counters, and the final ACLs that an interrupted import did not set. */
  readonly creates: readonly Change[];
  /** Changes to the data and ACLs of existing nodes. */
  readonly updates: readonly Change[];
  readonly unchanged: number;
  readonly warning: string | undefined;
}

/** Compares the entries of a file with the destination. Throws if they cannot be imported. */
export function planImport(entries: ReadonlyMap<string, Entry>, subtree: LiveTree): ImportPlan {
  const changes = planChanges({ entries }, subtree, { prune: false });
  // The operator sees the destination, and chooses in the dialog whether to overwrite.
  checkChanges(changes, subtree, { noPreserveRoot: true });
  const changed = new Set(changes.filter(({ what }) => what !== "sequence").map((change) => change.path));
  return {
    missingParents: subtree.missingAncestors.filter((path) => changed.has(path)).toReversed(),
    creates: changes.filter((change) => !overwrites(change)),
    updates: changes.filter(overwrites),
    unchanged: [...entries.keys()].filter((key) => !changed.has(absolutePath(subtree.root, key))).length,
    warning: keptLifetimesWarning(entries, subtree),
  };
}

/** Returns the changes that create nodes, with this ACL for the missing parents of the destination. */
export function createsOf({ creates, missingParents }: ImportPlan, parentAcl: readonly AclEntry[]): Change[] {
  return creates.map((change) =>
    change.what === "create" && missingParents.includes(change.path)
      ? { ...change, after: { ...change.after, acl: parentAcl.map(aclOf) } }
      : change,
  );
}
