/** Keeps `restore --subtree` and `log undo` from applying the files of one ensemble to another. */

import { NoAuthError, type Stat } from "@vivarium/client";
import { PROC_PATH, zxidHex } from "@vivarium/core/protocol";
import type { NodeEntry } from "@vivarium/server/internal/data-files";
import { isInside, type Source } from "@vivarium/tree-sync";
import type { Shell } from "../commands/command.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import type { NodeBatches } from "./stored-tree.ts";

/** A subtree from a backup or from a server's logs. */
export interface RestoreSource extends Source {
  /** Throws if the subtree must not be applied to the shell's ensemble. Undefined with --another-ensemble. */
  readonly checkEnsemble: ((shell: Shell) => Promise<void>) | undefined;
}

export interface StoredHistory {
  /** The name for messages, such as "The backup". */
  readonly name: string;
  readonly subtree: string;
  /** The restore point. */
  readonly zxid: number;
  /** Whole trees of this history. The next one is requested only if the previous one was not recognized. */
  readonly trees: AsyncIterable<NodeBatches> | Iterable<NodeBatches>;
}

/**
 * Checks that the shell's ensemble has reached the restore point, and shares a node with the stored history. The first
 * condition refuses a clone that was restored from this ensemble, which has the same old nodes but a later epoch.
 *
 * @throws ShellUsageError
 */
export async function requireSameEnsemble(shell: Shell, { name, subtree, zxid, trees }: StoredHistory): Promise<void> {
  const { zk, signal, connection } = shell;
  const refusal = (evidence: string) =>
    new ShellUsageError(
      `${name} appears to be from a different ensemble: ${evidence}. Nothing was changed. Check the address. If it is right, add --another-ensemble.`,
    );
  await zk.sync("/", { signal });
  const { lastZxid = 0 } = zk.session;
  if (lastZxid < zxid)
    throw refusal(`it has transaction 0x${zxidHex(zxid)}, but ${connection.hosts} is only at 0x${zxidHex(lastZxid)}`);
  for await (const tree of trees) {
    for (const landmark of await landmarksOf(tree, subtree)) if (await hasLandmark(shell, landmark)) return;
  }
  // A client that cannot read the subtree gets NOAUTH, because --another-ensemble would not help it.
  await zk.exists(subtree, { signal });
  throw refusal(
    `none of its oldest nodes is readable on ${connection.hosts} with the same creation zxid and time. They may also all have been deleted`,
  );
}

/** A node, with the fields of its Stat that identify it. */
interface Landmark {
  readonly path: string;
  readonly stat: Partial<Stat>;
}

const LANDMARKS_PER_GROUP = 16;

/** Selects the oldest nodes both inside and outside the subtree, because either group may be deleted or unreadable. */
async function landmarksOf(tree: NodeBatches, subtree: string): Promise<Landmark[]> {
  const [inside, outside]: [NodeEntry[], NodeEntry[]] = [[], []];
  // The server deletes the other kinds of nodes by itself.
  const rank = ({ kind }: NodeEntry) => Number(kind !== "normal");
  const keepOldest = (group: NodeEntry[]) =>
    group.sort((a, b) => rank(a) - rank(b) || a.stat.czxid - b.stat.czxid).splice(LANDMARKS_PER_GROUP);
  let rootPzxid = 0;
  for await (const batch of tree) {
    for (const node of batch) {
      if (node.path === "/") rootPzxid = node.stat.pzxid;
      if (node.stat.czxid === 0 || isInside(node.path, PROC_PATH)) continue;
      const group = isInside(node.path, subtree) ? inside : outside;
      if (group.push(node) > 2 * LANDMARKS_PER_GROUP) keepOldest(group);
    }
  }
  for (const group of [inside, outside]) keepOldest(group);
  const oldest = [...outside, ...inside].map(({ path, stat: { czxid, ctime } }) => ({ path, stat: { czxid, ctime } }));
  // An empty tree matches only an ensemble that has nothing but /zookeeper since the same transaction.
  return oldest.length > 0 ? oldest : [{ path: "/", stat: { pzxid: rootPzxid, numChildren: 1 } }];
}

async function hasLandmark({ zk, signal }: Shell, { path, stat }: Landmark): Promise<boolean> {
  try {
    const live = await zk.exists(path, { signal });
    return Object.entries(stat).every(([field, value]) => live?.[field as keyof Stat] === value);
  } catch (error) {
    if (error instanceof NoAuthError) return false;
    throw error;
  }
}
