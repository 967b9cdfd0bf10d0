/** Finds real znodes at the paths where a server announces its protocol extensions. */

import { NoAuthError, type ZooKeeper } from "@vivarium/client";
import { VirtualPath } from "@vivarium/core/protocol";
import type { Finding } from "./finding.ts";

/** The effect of a real node at each virtual path. */
const EFFECTS = new Map<string, string>([
  [VirtualPath.extensions, "Vivarium's client finds no extensions, and uses its fallbacks for Apache ZooKeeper."],
  [VirtualPath.keeperFeatureFlags, "ClickHouse takes this node's data for the server's feature flags."],
  [VirtualPath.keeperMaxRequestSize, "ClickHouse takes this node's data for the server's request size limit."],
]);

/** Returns a finding if `path`, the path of an existing node, is a virtual path. */
export function virtualPathFindings(path: string): Finding[] {
  const effect = EFFECTS.get(path);
  if (effect === undefined) return [];
  return [
    {
      kind: "virtual-path",
      severity: "warning",
      where: path,
      cause: "This node hides the virtual node through which a Vivarium server announces its protocol extensions.",
      evidence: [effect],
      remedy: "Delete the node, unless you created it to override what the servers announce.",
    },
  ];
}

/** Checks a live tree. Virtual nodes answer only getData, so `exists` sees only real ones. */
export async function examineVirtualPaths(zk: ZooKeeper): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const path of EFFECTS.keys()) if (await isRealNode(zk, path)) findings.push(...virtualPathFindings(path));
  return findings;
}

async function isRealNode(zk: ZooKeeper, path: string): Promise<boolean> {
  try {
    return (await zk.exists(path)) !== null;
  } catch (error) {
    // Only a real node has an ACL that can deny the read.
    if (error instanceof NoAuthError) return true;
    throw error;
  }
}
