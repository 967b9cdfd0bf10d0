/**
 * Which nodes are containers or have a time to live. No server tells its clients, Apache's or ours, but each has it in its files,
 * which can be read while it runs.
 */
import { parseConnectString } from "@vivarium/client";
import { NodeDisk } from "@vivarium/core/runtime";
import { file, taking } from "../commands/parameters.ts";
import { UsageError } from "../language/usage-error.ts";
import type { Lifetime } from "./live-tree.ts";
import { lifetimeOf } from "./stored-tree.ts";

const directory = { ...file, label: "dir" };

export const serverFileFlags = {
  dataDir: taking("", directory, "A source server's dataDir: with it containers and TTL nodes stay what they are"),
  logDir: taking("", directory, "And its dataLogDir, if it has one"),
};

export interface ServerFiles {
  readonly dataDir?: string | undefined;
  readonly logDir?: string | undefined;
}

/** By paths from `top` on, which is "". Empty without a directory. @throws UsageError when the files do not know `top` */
export async function readLifetimes(
  { dataDir, logDir }: ServerFiles,
  { hosts, top }: { hosts: string; top: string },
): Promise<Map<string, Lifetime>> {
  const lifetimes = new Map<string, Lifetime>();
  if (dataDir === undefined) return lifetimes;
  const { PastTree, versionDirectory, zxidAt } = await import("@vivarium/server/internal/data-files");
  const disk = new NodeDisk();
  const [snapshots, logs] = await Promise.all([dataDir, logDir ?? dataDir].map((each) => versionDirectory(disk, each)));
  if (snapshots === undefined || logs === undefined) throw new UsageError("Name the data directory, not a file in it.");
  const files = { disk, snapshots, logs };
  const prefix = `${parseConnectString(hosts).chroot}${top}`.replace(/\/$/, "");
  const nodes = (await PastTree.load(files, await zxidAt(files, Number.POSITIVE_INFINITY))).subtree(prefix || "/");
  if (nodes.size === 0)
    throw new UsageError(`${dataDir} knows no ${prefix}. Name the dataDir of a server of ${hosts}.`);
  for (const node of nodes.values()) {
    const lifetime = lifetimeOf(node);
    if (lifetime !== undefined) lifetimes.set(node.path.slice(prefix.length), lifetime);
  }
  return lifetimes;
}
