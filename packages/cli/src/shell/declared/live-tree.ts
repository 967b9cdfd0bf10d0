/**
 * A subtree of a ZooKeeper as a value, to be compared and carried elsewhere. Paths are relative to its top, which is "".
 * Ephemeral nodes are left out: they belong to a session, and go with it.
 */
import { type ACL, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { PROC_PATH } from "@vivarium/core/protocol";
import { inOrder, isInside, readNodes, type Work } from "../commands/walk.ts";
import { aclEntry } from "../results/json.ts";
import { mayBeSequential, nextSequenceOf } from "./sequences.ts";

export interface Entry {
  readonly data: Uint8Array | null;
  /** Undefined: anybody may do anything. */
  readonly acl?: readonly ACL[] | undefined;
  /** Undefined: a plain node, or one read from a server, which does not tell its clients. */
  readonly lifetime?: Lifetime | undefined;
  /** The number of the next sequential child. Undefined: no child was ever deleted or has a sequence number. */
  readonly sequence?: number | undefined;
}

/** When a node goes by itself: when its last child has gone, or when nothing has changed it for so long. */
export type Lifetime = "container" | { readonly ttlMs: number };

/** An entry that was read from a server. */
export interface LiveEntry extends Entry {
  readonly version: number;
  /** The sequence counter on the server, also where `sequence` is left out. Undefined for an entry of a file. */
  readonly liveSequence?: number;
}

export interface TreeOptions extends Work {
  /** What is known from elsewhere, by the paths of the entries. */
  readonly lifetimes?: ReadonlyMap<string, Lifetime>;
  /** False: only the top. Default true. */
  readonly recursive?: boolean;
}

/** Parents come before their children. @throws NoNodeError when the top is missing */
export async function* readTree(
  zk: ZooKeeper,
  top: string,
  { signal, progress, lifetimes, recursive = true }: TreeOptions,
): AsyncGenerator<[path: string, entry: LiveEntry], void, undefined> {
  const nodes = readNodes(zk, top, { signal, progress, depth: recursive ? undefined : 0 });
  const hasSequentialChild = async (path: string, { numChildren }: Stat) =>
    numChildren > 0 && (await zk.getChildren(path, { signal })).children.some(mayBeSequential);
  const read = async ({ path, data, stat }: Awaited<ReturnType<typeof nodes.next>>["value"] & object) => {
    if (stat.ephemeralOwner !== 0n || isInside(path, PROC_PATH)) return undefined;
    try {
      const { acl } = await zk.getACL(path, { signal });
      const below = path.slice(top === "/" ? 0 : top.length);
      const liveSequence = nextSequenceOf(stat);
      const hasSequence = recursive && (liveSequence > stat.numChildren || (await hasSequentialChild(path, stat)));
      const entry: LiveEntry = {
        data,
        acl: isOpen(acl) ? undefined : acl,
        lifetime: lifetimes?.get(below),
        sequence: hasSequence ? liveSequence : undefined,
        version: stat.version,
        liveSequence,
      };
      return [below, entry] as const;
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  };
  for await (const entry of inOrder(nodes, read)) {
    if (entry !== undefined) yield [entry[0] === "/" ? "" : entry[0], entry[1]];
  }
}

/** Whether anybody may do anything. */
export const isOpen = (acl: readonly ACL[]): boolean =>
  acl.length === 1 && acl.every((each) => aclEntry(each) === "world:anyone:cdrwa");

/** All of it at once; empty when the top is missing. */
export async function collectTree(zk: ZooKeeper, top: string, options: TreeOptions): Promise<Map<string, LiveEntry>> {
  const found = new Map<string, LiveEntry>();
  try {
    for await (const [path, entry] of readTree(zk, top, options)) found.set(path, entry);
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
  }
  return found;
}
