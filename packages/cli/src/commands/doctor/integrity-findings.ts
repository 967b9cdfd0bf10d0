/** Findings about the integrity of the data, from what running servers report about themselves. */

import { zxidText } from "@vivarium/server/internal/data-files";
import type { Comparison } from "./compare-members.ts";
import { ACCEPT_DATA, DIGEST_ADVICE, type Diagnosis, type Finding, plural } from "./finding.ts";
import type { MemberState } from "./member-states.ts";
import type { ServerInfo } from "./query-servers.ts";

/**
 * Reports digest alarms (unresolved digest mismatches) and past mismatches. A serving member without metrics counts as
 * not checked.
 */
export function digestAlarms(servers: readonly ServerInfo[], comparison: Comparison): Diagnosis {
  const unchecked = servers.flatMap(({ name, view, metrics }) => {
    // `checkEnsemble` reports a member whose client port is unknown.
    if (view.client === null) return [];
    if (!view.isServing) return [`The data of ${name} was not checked, because it is not serving.`];
    if (metrics.size > 0) return [];
    return [
      `${name} did not respond to mntr, so a digest mismatch would not be detected. Add mntr to 4lw.commands.whitelist.`,
    ];
  });
  // Apache ZooKeeper also counts harmless mismatches that occur while it replays transactions over a fuzzy snapshot
  // from its leader.
  const hasPeers = servers.filter(({ view }) => view.isServing || view.client === null).length > 1;
  const apache = servers.filter(({ view }) => hasPeers && view.version?.includes("vivarium") === false);
  const notes = apache
    .filter(({ metrics }) => (metrics.get("digest_mismatches_count") ?? 0) > 0)
    .map(({ name }) => `${name} has counted digest mismatches, as Apache can after a SNAP sync under load.`);
  const areAllServing = servers.every(({ view }) => view.isServing);
  const findings = servers
    .filter((server) => !apache.includes(server))
    .flatMap((server) => digestAlarm(server, comparison, areAllServing));
  return { findings, notes, unchecked };
}

function digestAlarm(server: ServerInfo, comparison: Comparison, areAllServing: boolean): Finding[] {
  const { name, metrics } = server;
  const mismatches = metrics.get("digest_mismatches_count") ?? 0;
  if (mismatches === 0 && !hasAlarm(server)) return [];
  const evidence = [
    `${plural(mismatches, "transaction")} since the server started had a different digest than its tree.`,
  ];
  if (hasAlarm(server)) evidence.push("Its digest alarm is open.");
  if (metrics.get("digest_alarm_gap") === 1) {
    evidence.push(
      "Its log replay may have crossed a gap in the log, so it may lack writes. If it leads, other members can copy its tree.",
    );
  }
  return [{ kind: "digest-mismatch", where: name, evidence, ...explainMismatch(server, comparison, areAllServing) }];
}

const hasAlarm = ({ metrics }: ServerInfo): boolean => metrics.get("digest_alarm") === 1;

/** Says what the comparison of the members means for a server that saw a digest mismatch. */
function explainMismatch(
  server: ServerInfo,
  { differences, commonZxid }: Comparison,
  areAllServing: boolean,
): Pick<Finding, "severity" | "cause" | "remedy"> {
  if (differences.length > 0) {
    return {
      severity: "error",
      cause: "This server saw a digest mismatch, and the members hold different data.",
      remedy:
        "This server's tree may be the right one. The data-mismatch findings name the members that differ, so resolve those first.",
    };
  }
  // A member that is not serving may have the only right tree.
  if (commonZxid === undefined || !areAllServing) {
    return {
      severity: "error",
      cause: "This server's tree, or that of its leader, may be wrong. No comparison of all members has shown which.",
      remedy: DIGEST_ADVICE,
    };
  }
  const agreement = `all members have the same digest after transaction ${zxidText(commonZxid)}`;
  // Busy members and Apache members are compared at every 128th transaction, which may precede the mismatch.
  const recheck = "If the server has logged a mismatch at a later zxid, run this command again after 128 more writes.";
  if (!hasAlarm(server)) {
    return {
      severity: "warning",
      cause: `This server saw a digest mismatch, but it has no alarm, and ${agreement}.`,
      remedy: `${recheck} The four-letter word srst resets the count.`,
    };
  }
  const closing =
    server.view.state === "leader"
      ? "A leader's alarm closes only once it follows, so transfer the leadership or restart this server."
      : "The alarm closes when this server's tree matches the leader's next digest.";
  return {
    severity: "error",
    cause: `This server's digest alarm is open, although ${agreement}.`,
    remedy: `${recheck} ${closing} It stays open if a tree was copied to or from this server, because all members may then share a wrong tree. In that case, check the data against the files in the server's "preserved" directory. If it is right, ${ACCEPT_DATA}. See docs/operations/repair.md#digest-mismatches.`,
  };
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
