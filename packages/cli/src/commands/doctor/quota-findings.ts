/** Finds hard quotas that have no effect. */

import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { escapeControls } from "@vivarium/core/base";
import { parentOf, QUOTA_PATH, quotaLimitsPath, quotaStatsPath, StatsTrack, UNLIMITED } from "@vivarium/core/protocol";
import { enforcesQuotas } from "../../shell/index.ts";
import { type Finding, plural } from "./finding.ts";
import { walkTree } from "./walk-tree.ts";

const MAX_EXAMPLES = 10;

interface HardLimit {
  readonly root: string;
  readonly unit: "nodes" | "bytes";
  readonly limit: number;
  readonly usage: number;
}

/** @param limit the most nodes to scan under /zookeeper/quota */
export async function examineQuotas(zk: ZooKeeper, limit: number): Promise<Finding[]> {
  const isEnforced = await enforcesQuotas(zk);
  if (isEnforced === true) return [];
  const limits: HardLimit[] = [];
  for await (const nodes of walkTree(zk, { root: QUOTA_PATH, limit })) {
    const roots = nodes.flatMap(({ path }) => {
      const root = parentOf(path).slice(QUOTA_PATH.length);
      return path === quotaLimitsPath(root) ? [root] : [];
    });
    limits.push(...(await Promise.all(roots.map((root) => hardLimitsOf(zk, root)))).flat());
  }
  const suspects = isEnforced === false ? limits : limits.filter((each) => each.usage > each.limit);
  if (suspects.length === 0) return [];
  const subject = plural(suspects.length, "hard limit is", "hard limits are");
  return [
    {
      kind: "unenforced-quota",
      severity: "warning",
      where: QUOTA_PATH,
      cause:
        isEnforced === false
          ? `${subject} not enforced, because enforceQuota is off.`
          : `${subject} exceeded, so enforceQuota may be off.`,
      evidence: suspects
        .slice(0, MAX_EXAMPLES)
        .map(({ root, unit, limit, usage }) => `${escapeControls(root)} uses ${usage} of ${limit} ${unit}.`),
      remedy: "Set enforceQuota=true on all servers, or remove the limits with the shell command delquota.",
    },
  ];
}

async function hardLimitsOf(zk: ZooKeeper, root: string): Promise<HardLimit[]> {
  const read = async (path: string) => StatsTrack.parse((await zk.getData(path)).data);
  try {
    const [limits, stats] = await Promise.all([read(quotaLimitsPath(root)), read(quotaStatsPath(root))]);
    const both: HardLimit[] = [
      { root, unit: "nodes", limit: limits.countHardLimit, usage: stats.count },
      { root, unit: "bytes", limit: limits.byteHardLimit, usage: stats.bytes },
    ];
    return both.filter(({ limit }) => limit > UNLIMITED);
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return [];
    throw error;
  }
}
