import { PROC_PATH } from "@vivarium/core/protocol";
import type { NodeEntry } from "@vivarium/server/internal/data-files";
import { isInside } from "../commands/walk.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { type Entry, isOpenAcl, type Lifetime } from "./live-tree.ts";
import { impliedSequence, mayBeSequential } from "./sequences.ts";
import { writeEntries } from "./tree-file.ts";

export interface StoredTreeOptions {
  /** The subtree to write. Its path becomes "/" in the output. */
  readonly root: string;
  readonly yaml?: boolean;
}

type NodeBatches = AsyncIterable<readonly NodeEntry[]> | Iterable<readonly NodeEntry[]>;

/**
 * Formats nodes from a server's data files as a tree file for import, plan and apply. Omits ephemeral nodes and
 * /zookeeper.
 *
 * @param readNodes called twice, because a parent's entry depends on its children; parents come first
 * @throws ShellUsageError if there is no node to write
 */
export async function* storedTreeText(
  readNodes: () => NodeBatches,
  { root, yaml = false }: StoredTreeOptions,
): AsyncGenerator<string, void, undefined> {
  const prefix = root === "/" ? "" : root;
  const sequences = await sequencesOf(readNodes());
  let hasNodes = false;
  async function* entries(): AsyncGenerator<readonly [string, Entry], void, undefined> {
    for await (const batch of readNodes()) {
      for (const node of batch) {
        if (isInside(node.path, PROC_PATH) || !isInside(node.path, root) || node.kind === "ephemeral") continue;
        hasNodes = true;
        yield [node.path === "/" ? "" : node.path.slice(prefix.length), entryOf(node, sequences.get(node.path))];
      }
    }
    if (!hasNodes) throw new ShellUsageError(`There is no node ${root}.`);
  }
  yield* writeEntries(entries(), yaml);
}

/**
 * Returns the next sequence number by path, for each node that has sequential children or has had a child deleted. See
 * {@link Entry.sequence}.
 */
async function sequencesOf(nodes: NodeBatches): Promise<Map<string, number>> {
  const parents = new Map<string, { sequence: number; pzxid: number; children: number; hasSequential: boolean }>();
  for await (const batch of nodes) {
    for (const { path, stat } of batch) {
      // Unlike the cversion that clients see, the stored one counts only creates.
      const { cversion: sequence, pzxid, czxid } = stat;
      if (sequence > 0) parents.set(path, { sequence, pzxid, children: 0, hasSequential: false });
      const parent = path === "/" ? undefined : parents.get(path.slice(0, path.lastIndexOf("/")) || "/");
      if (parent === undefined) continue;
      parent.children++;
      parent.hasSequential ||= mayBeSequential(path);
      // A fuzzy snapshot can hold a child that was created after its parent was written.
      if (czxid > parent.pzxid) parent.sequence = Math.max(parent.sequence, impliedSequence(path));
    }
  }
  const needed = [...parents].filter(
    ([, { sequence, children, hasSequential }]) => sequence > children || hasSequential,
  );
  return new Map(needed.map(([path, { sequence }]) => [path, sequence]));
}

function entryOf(node: NodeEntry, sequence: number | undefined): Entry {
  return { data: node.data, acl: isOpenAcl(node.acl) ? undefined : node.acl, lifetime: lifetimeOf(node), sequence };
}

export function lifetimeOf({ kind, ttlMs }: NodeEntry): Lifetime | undefined {
  return kind === "container" ? kind : ttlMs === undefined ? undefined : { ttlMs };
}
