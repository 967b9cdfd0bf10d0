/** Findings about the integrity of the data, from what running servers report about themselves. */

import { DIGEST_ADVICE, type Diagnosis, type Finding, plural } from "./finding.ts";
import type { MemberState } from "./member-states.ts";
import type { ServerInfo } from "./query-servers.ts";

/**
 * Reports digest alarms (unresolved digest mismatches) and past mismatches. A serving member without metrics counts as
 * not checked.
 */
export function digestAlarms(servers: readonly ServerInfo[]): Diagnosis {
  const unchecked = servers.flatMap(({ name, view, metrics }) => {
    if (!view.isServing) return [`The data of ${name} was not checked, because it is not serving.`];
    if (metrics.size > 0) return [];
    return [
      `${name} did not respond to mntr, so a digest mismatch would not be detected. Add mntr to 4lw.commands.whitelist.`,
    ];
  });
  // Apache ZooKeeper also counts harmless mismatches that occur while it replays transactions over a fuzzy snapshot
  // from its leader.
  const hasPeers = servers.filter(({ view }) => view.isServing).length > 1;
  const apache = servers.filter(({ view }) => hasPeers && view.version?.includes("vivarium") === false);
  const notes = apache
    .filter(({ metrics }) => (metrics.get("digest_mismatches_count") ?? 0) > 0)
    .map(({ name }) => `${name} has counted digest mismatches, as Apache can after a SNAP sync under load.`);
  return { findings: servers.filter((server) => !apache.includes(server)).flatMap(digestAlarm), notes, unchecked };
}

function digestAlarm({ name, metrics }: ServerInfo): Finding[] {
  const mismatches = metrics.get("digest_mismatches_count") ?? 0;
  const alarm = metrics.get("digest_alarm");
  if (mismatches === 0 && alarm !== 1) return [];
  const evidence = [
    `${plural(mismatches, "transaction")} since the server started had a different digest than its tree.`,
    ...(alarm === 1 ? ["Its digest alarm is open."] : []),
  ];
  const common = { kind: "digest-mismatch", where: name, evidence };
  if (alarm === 0 && (metrics.get("digest_comparisons_count") ?? 0) > 0) {
    return [
      {
        ...common,
        severity: "warning",
        cause: "This server saw a digest mismatch. It has since compared digests with other members, and has no alarm.",
        remedy:
          "Its log has the result. If it was confirmed, look for the member that led at the time. The four-letter word srst resets the count.",
      },
    ];
  }
  return [
    {
      ...common,
      severity: "error",
      cause: "This server's tree, or that of its leader, may be wrong. No comparison has shown which.",
      remedy: DIGEST_ADVICE,
    },
  ];
}

/** Reports a split brain if several servers lead at the same time. */
export function severalLeaders(members: readonly MemberState[]): Finding[] {
  const leaders = members.filter(({ leads }) => leads).map(({ server }) => server);
  if (leaders.length < 2) return [];
  return [
    {
      kind: "split-brain",
      severity: "error",
      where: leaders.map(({ name }) => name).join(", "),
      cause: "More than one of these servers accepts writes as a leader, so their histories have forked.",
      evidence: leaders.map(({ name, view }) => `${name}: ${view.state}`),
      remedy: FORK_ADVICE,
    },
  ];
}

/** Reports a split brain if the servers have different cluster IDs. */
export function differentClusters(servers: readonly ServerInfo[]): Finding[] {
  const known = servers.filter(({ clusterId }) => clusterId !== undefined);
  if (new Set(known.map(({ clusterId }) => clusterId)).size < 2) return [];
  return [
    {
      kind: "split-brain",
      severity: "error",
      where: known.map(({ name }) => name).join(", "),
      cause: "These servers have different cluster IDs, so they do not share one history.",
      evidence: known.map(({ name, clusterId }) => `${name}: ${clusterId}`),
      remedy: FORK_ADVICE,
    },
  ];
}

const FORK_ADVICE =
  "Stop the clients and back up both sides: each may hold the only copy of some writes. Choose the history to keep, give all members the same server lines, and run vivarium repair on the members of the other side.";
