import { type ACL, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { PROC_PATH } from "@vivarium/core/protocol";
import { isInside, mapPipelined, readNodes, type TaskContext } from "../commands/walk.ts";
import { aclEntry } from "../results/json.ts";
import { mayBeSequential, nextSequenceOf } from "./sequences.ts";

/**
 * One node of a subtree that is compared, copied or exported. Entries are keyed by their path relative to the subtree's
 * root, whose path is "". Ephemeral nodes are excluded because they belong to a session.
 */
export interface Entry {
  readonly data: Uint8Array | null;
  /** Undefined means the open ACL, world:anyone:cdrwa. */
  readonly acl?: readonly ACL[] | undefined;
  /** Undefined for a persistent node, or if the type is unknown because the client protocol does not expose it. */
  readonly lifetime?: Lifetime | undefined;
  /** The number of the next sequential child. Undefined if no child was ever deleted and none has a sequence number. */
  readonly sequence?: number | undefined;
}

/** How the server deletes a node automatically: as a container, or after a time to live (TTL). */
export type Lifetime = "container" | { readonly ttlMs: number };

/** An entry that was read from a server. */
export interface LiveEntry extends Entry {
  readonly version: number;
  /** The sequence counter on the server, even if `sequence` is omitted. Undefined for an entry from a file. */
  readonly liveSequence?: number;
}

export interface TreeOptions extends TaskContext {
  /** Lifetimes from the server's data files, by entry path. */
  readonly lifetimes?: ReadonlyMap<string, Lifetime>;
  /** Whether to include the descendants of the root. The default is true. */
  readonly recursive?: boolean;
}

/**
 * Reads a subtree from the server, parents first.
 *
 * @throws NoNodeError if the root does not exist
 */
export async function* readTree(
  zk: ZooKeeper,
  root: string,
  { signal, progress, lifetimes, recursive = true }: TreeOptions,
): AsyncGenerator<[path: string, entry: LiveEntry], void, undefined> {
  const nodes = readNodes(zk, root, { signal, progress, depth: recursive ? undefined : 0 });
  const hasSequentialChild = async (path: string, { numChildren }: Stat) => {
    if (numChildren === 0) return false;
    for await (const name of zk.listChildren(path, { signal })) if (mayBeSequential(name)) return true;
    return false;
  };
  const read = async ({ path, data, stat }: Awaited<ReturnType<typeof nodes.next>>["value"] & object) => {
    if (stat.ephemeralOwner !== 0n || isInside(path, PROC_PATH)) return undefined;
    try {
      const { acl } = await zk.getACL(path, { signal });
      const relativePath = path.slice(root === "/" ? 0 : root.length);
      const liveSequence = nextSequenceOf(stat);
      const hasSequence = recursive && (liveSequence > stat.numChildren || (await hasSequentialChild(path, stat)));
      const entry: LiveEntry = {
        data,
        acl: isOpenAcl(acl) ? undefined : acl,
        lifetime: lifetimes?.get(relativePath),
        sequence: hasSequence ? liveSequence : undefined,
        version: stat.version,
        liveSequence,
      };
      return [relativePath, entry] as const;
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  };
  for await (const entry of mapPipelined(nodes, read)) {
    if (entry !== undefined) yield [entry[0] === "/" ? "" : entry[0], entry[1]];
  }
}

/** Whether the ACL is the open ACL, world:anyone:cdrwa. */
export const isOpenAcl = (acl: readonly ACL[]): boolean =>
  acl.length === 1 && acl.every((entry) => aclEntry(entry) === "world:anyone:cdrwa");

/** Reads a subtree into a map. The map is empty if the root does not exist. */
export async function collectTree(zk: ZooKeeper, root: string, options: TreeOptions): Promise<Map<string, LiveEntry>> {
  const entries = new Map<string, LiveEntry>();
  try {
    for await (const [path, entry] of readTree(zk, root, options)) entries.set(path, entry);
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
  }
  return entries;
}
