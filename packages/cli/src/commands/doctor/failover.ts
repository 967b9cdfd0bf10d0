/** Suggests `fastFailover`. That is an advisory, because an ensemble with Apache members cannot use it. */
import { Role } from "@vivarium/core/protocol";
import type { ServerConfig } from "@vivarium/server/internal/config";
import type { Diagnosis, Finding } from "./finding.ts";
import type { ServerInfo } from "./query-servers.ts";

/** Fewer voters cannot replace their leader. */
export const MIN_FAILOVER_VOTERS = 3;

export function failoverAdvisories(config: ServerConfig, file: string): Finding[] {
  const voters = config.membership.members.filter(({ role }) => role === Role.participant);
  if (config.fastFailover || voters.length < MIN_FAILOVER_VOTERS) return [];
  return [slowFailoverFinding(`${file} does not set fastFailover=true.`)];
}

export function examineLiveFailover(servers: readonly Pick<ServerInfo, "name" | "metrics">[]): Diagnosis {
  const slow = servers
    .filter(
      ({ metrics }) => metrics.get("fast_failover") === 0 && (metrics.get("quorum_size") ?? 0) >= MIN_FAILOVER_VOTERS,
    )
    .map(({ name }) => name);
  const advisories = slow.length === 0 ? [] : [slowFailoverFinding(`fast_failover is 0 on ${slow.join(", ")}.`)];
  return { findings: [], notes: [], advisories };
}

function slowFailoverFinding(evidence: string): Finding {
  return {
    kind: "slow-failover",
    severity: "warning",
    where: "the ensemble",
    cause: "If the leader hangs or is partitioned, writes stop for syncLimit ticks.",
    evidence: [evidence],
    remedy:
      "Once no member is Apache ZooKeeper, set fastFailover=true on every voter and observer, and do a rolling restart. Failover then takes about 2 seconds. If they all have the setting, start those that are down: it applies only once the leader has heard from every member. See docs/operations/failure-detection.md.",
  };
}
