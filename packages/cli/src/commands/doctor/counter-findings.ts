/** Findings about znodes whose 32-bit counters are close to overflow. */

import type { Stat } from "@vivarium/client";
import type { Finding } from "./finding.ts";
import type { ServerInfo } from "./query-servers.ts";

const MAX_COUNTER = 0x7fff_ffff;
/** The threshold of the alert ZooKeeperCounterOverflow. */
const WARNING_USAGE = 0.5;
const ERROR_USAGE = 0.9;

export interface Counters {
  /** The number of children ever created, which is the next sequence number. */
  readonly sequence: number;
  readonly version: number;
  readonly aversion: number;
}

/** The cversion in a client's Stat is twice the sequence counter minus the number of children, modulo 2^32. */
export function countersOf({ cversion, numChildren, version, aversion }: Stat): Counters {
  return { sequence: (cversion + numChildren) >>> 1, version, aversion };
}

const VERSION_REMEDY =
  "Delete the node and create it again, which resets its versions. After an overflow versions are negative, and a conditional write with version -1 matches any version.";

const COUNTERS = [
  {
    field: "sequence",
    name: "sequence counter",
    remedy:
      "Stop the clients that use this node, delete it and create it again, or move them to a new parent. At the limit, sequential creates fail or get names that are out of order, which breaks locks and queues.",
  },
  { field: "version", name: "data version", remedy: VERSION_REMEDY },
  { field: "aversion", name: "ACL version", remedy: VERSION_REMEDY },
] as const;

const severityOf = (usage: number): Finding["severity"] => (usage >= ERROR_USAGE ? "error" : "warning");
const percent = (usage: number): string => `${Math.floor(100 * usage)}%`;

export function counterFindings(path: string, counters: Counters): Finding[] {
  return COUNTERS.flatMap(({ field, name, remedy }): Finding[] => {
    const value = counters[field];
    // ZooKeeper sets the versions of /zookeeper/config to -1. Any other negative value has overflowed.
    const usage = value < -1 ? 1 : value / MAX_COUNTER;
    if (usage < WARNING_USAGE) return [];
    return [
      {
        kind: "counter-overflow",
        severity: severityOf(usage),
        where: path,
        cause: `The ${name} of this node ${usage === 1 ? "has reached" : "is approaching"} its 32-bit limit.`,
        evidence: [`It is ${value}. The limit is ${MAX_COUNTER}, of which ${percent(usage)} is used.`],
        remedy,
      },
    ];
  });
}

/**
 * Reports the nodes that Vivarium servers list in `dump`, which include those that the doctor's scan did not reach or
 * may not read. If only a server's metric shows a high counter, the finding names that server.
 * @param scanned the findings of the scan
 */
export function reportedCounterFindings(servers: readonly ServerInfo[], scanned: readonly Finding[]): Finding[] {
  const listed = servers.flatMap(({ dump }) =>
    [...dump.matchAll(/^sequence=(-?\d+) version=(-?\d+) aversion=(-?\d+) path=([^\n]+)/gm)].flatMap(
      ([, sequence, version, aversion, path = ""]) =>
        counterFindings(path, { sequence: Number(sequence), version: Number(version), aversion: Number(aversion) }),
    ),
  );
  if (listed.length > 0) return listed;
  const named = scanned.filter(({ kind }) => kind === "counter-overflow");
  return servers.flatMap(({ name, metrics }): Finding[] => {
    const usage = metrics.get("znode_counter_usage") ?? 0;
    const severity = severityOf(usage);
    const isNamed = named.some((finding) => finding.severity === "error" || severity === "warning");
    if (usage < WARNING_USAGE || isNamed) return [];
    return [
      {
        kind: "counter-overflow",
        severity,
        where: name,
        cause: "A node that was not scanned has a sequence counter or a version that is approaching its 32-bit limit.",
        evidence: [`The metric znode_counter_usage is ${percent(usage)}.`],
        remedy:
          "To find the node, add dump to 4lw.commands.whitelist, scan more nodes with --nodes as a user who may read them, or run vivarium doctor on a data directory.",
      },
    ];
  });
}
