/** Finds real znodes at the paths where a server announces its protocol extensions. */

import { NoAuthError, type ZooKeeper } from "@vivarium/client";
import { VirtualPath } from "@vivarium/core/protocol";
import type { Finding } from "./finding.ts";

type Advice = Pick<Finding, "cause" | "evidence" | "remedy">;

const keeperAdvice = (meaning: string): Advice => ({
  cause: "This node hides the virtual node through which a Vivarium server announces ClickHouse Keeper's operations.",
  evidence: [`ClickHouse takes this node's data for the server's ${meaning}.`],
  remedy: "Delete the node, unless you created it to override what the servers announce.",
});

const ADVICE = new Map<string, Advice>([
  [
    VirtualPath.extensions,
    {
      cause:
        "This node is hidden by the virtual node through which a Vivarium server announces its protocol extensions.",
      evidence: [
        "On a server with extensionsEnabled=true, getData returns the server's features, not this node's data.",
      ],
      remedy: "Delete the node. If an application needs its data, store that outside /zookeeper.",
    },
  ],
  [
    VirtualPath.enforceQuota,
    {
      cause: "This node hides the virtual node through which a Vivarium server reports whether it enforces quotas.",
      evidence: ["setquota and doctor cannot tell whether hard limits apply."],
      remedy: "Delete the node.",
    },
  ],
  [VirtualPath.keeperFeatureFlags, keeperAdvice("feature flags")],
  [VirtualPath.keeperMaxRequestSize, keeperAdvice("request size limit")],
]);

/** Returns a finding if `path`, the path of an existing node, is a virtual path. */
export function virtualPathFindings(path: string): Finding[] {
  const advice = ADVICE.get(path);
  return advice === undefined ? [] : [{ kind: "virtual-path", severity: "warning", where: path, ...advice }];
}

/** Checks a live tree. Virtual nodes answer only getData, so `exists` sees only real ones. */
export async function examineVirtualPaths(zk: ZooKeeper): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const path of ADVICE.keys()) if (await isRealNode(zk, path)) findings.push(...virtualPathFindings(path));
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
