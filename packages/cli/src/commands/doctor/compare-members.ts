/**
 * Compares the trees of live members by their digests and node counts at a common zxid. Where two differ, their nodes
 * are read to name the paths.
 */
import { createHash } from "node:crypto";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { zxidText } from "@vivarium/server/internal/data-files";
import type { ServerFacts } from "./ask-servers.ts";
import { type Diagnosis, type Finding, plural, REPAIR_ADVICE } from "./finding.ts";
import type { MemberState } from "./member-states.ts";
import { walkTree } from "./walk-tree.ts";

/** How many differing paths are listed. */
const TOLD = 10;

/** Two members whose trees differ. */
export interface Difference {
  readonly one: ServerFacts;
  readonly other: ServerFacts;
  readonly evidence: readonly string[];
}

export async function compareMembers(
  members: readonly MemberState[],
  options: { readonly identity: ClientOptions; readonly most: number },
): Promise<Diagnosis> {
  const { differences, uncompared } = compareStates(members);
  const findings: Finding[] = [];
  for (const { one, other, evidence } of differences) {
    const paths = await differingNodes(one, other, options).catch((error: Error) => [`(${error.message})`]);
    findings.push({
      kind: "unequal-data",
      severity: "error",
      where: `${one.name}, ${other.name}`,
      cause: "These servers do not hold the same data: what clients read depends on where they are connected.",
      evidence: [
        ...evidence,
        ...paths.slice(0, TOLD).map((path) => `They differ in ${path}`),
        ...(paths.length > TOLD ? [`and ${paths.length - TOLD} more.`] : []),
      ],
      remedy: `Back up both, then decide which is right: usually the one that a quorum agrees with. ${REPAIR_ADVICE}`,
    });
  }
  const unchecked = uncompared.map(
    ({ name }) =>
      `${name} has no digest at a zxid in common with the other members. It needs digest.enabled=true, and mntr and hash in 4lw.commands.whitelist. Apache remembers only the digest of every 128th transaction since its start.`,
  );
  return { findings, notes: [], unchecked };
}

/** Compares every member with the largest group of members that agree. A member without a digest is never "equal". */
export function compareStates(members: readonly MemberState[]): {
  differences: Difference[];
  uncompared: ServerFacts[];
} {
  const differences: Difference[] = [];
  const uncompared: ServerFacts[] = [];
  const groups = members
    .toSorted((a, b) => b.digests.size - a.digests.size)
    .map((first) => [first, ...members.filter((other) => other !== first && compare(first, other)?.length === 0)]);
  const [group = []] = groups.sort((a, b) => b.length - a.length);
  for (const member of members) {
    if (member === group[0]) continue;
    const results = group.flatMap((one) => {
      const evidence = one === member ? undefined : compare(one, member);
      return evidence === undefined ? [] : [{ one: one.server, other: member.server, evidence }];
    });
    const difference = results.find(({ evidence }) => evidence.length > 0);
    if (difference !== undefined) differences.push(difference);
    else if (results.length === 0) uncompared.push(member.server);
  }
  return { differences, uncompared };
}

/** The evidence that two members differ: empty if they are equal, and undefined if that is unknown. */
function compare(one: MemberState, other: MemberState): string[] | undefined {
  const [a, b] = [one.server.name, other.server.name];
  const evidence: string[] = [];
  // Only the newest common digest counts: Apache also remembers digests from a snapshot's fuzzy range.
  const digests = newestCommon(one.digests, other.digests);
  if (digests !== undefined && digests.one !== digests.other) {
    const [here, there] = [digests.one.toString(16), digests.other.toString(16)];
    evidence.push(`After transaction ${zxidText(digests.zxid)} the digest of ${a} is ${here}, that of ${b} ${there}.`);
  }
  const counts = newestCommon(one.nodeCounts, other.nodeCounts);
  if (counts !== undefined && counts.one !== counts.other) {
    const [here, there] = [plural(counts.one, "node"), plural(counts.other, "node")];
    evidence.push(`After transaction ${zxidText(counts.zxid)} ${a} has ${here}, and ${b} has ${there}.`);
  }
  return digests === undefined && evidence.length === 0 ? undefined : evidence;
}

function newestCommon<T>(ones: ReadonlyMap<number, T>, others: ReadonlyMap<number, T>) {
  const zxid = Math.max(...[...ones.keys()].filter((key) => others.has(key)));
  const [one, other] = [ones.get(zxid), others.get(zxid)];
  return one === undefined || other === undefined ? undefined : { zxid, one, other };
}

async function differingNodes(
  one: ServerFacts,
  other: ServerFacts,
  { identity, most }: { readonly identity: ClientOptions; readonly most: number },
): Promise<string[]> {
  const look = async () => {
    const [here, there] = await Promise.all([nodesOf(one, identity, most), nodesOf(other, identity, most)]);
    const paths = [...new Set([...here.keys(), ...there.keys()])].filter((path) => here.get(path) !== there.get(path));
    return new Map(paths.map((path) => [path, `${here.get(path)} ${there.get(path)}`]));
  };
  // What clients write meanwhile differs too, but not twice in the same way.
  const [first, second] = [await look(), await look()];
  return [...first.keys()].filter((path) => first.get(path) === second.get(path)).sort();
}

/** What each node is, in a line. */
async function nodesOf({ view }: ServerFacts, identity: ClientOptions, most: number): Promise<Map<string, string>> {
  const zk = new ZooKeeper(String(view.client), identity);
  try {
    await zk.sync("/");
    const nodes = new Map<string, string>();
    for await (const batch of walkTree(zk, { most })) {
      const contents = await Promise.all(batch.map(({ path }) => zk.getData(path).catch(() => undefined)));
      for (const [index, { path, stat }] of batch.entries()) {
        const data = createHash("sha256")
          .update(contents[index]?.data ?? "")
          .digest("base64");
        nodes.set(path, [stat.czxid, stat.mzxid, stat.version, stat.aversion, stat.ephemeralOwner, data].join(" "));
      }
    }
    return nodes;
  } finally {
    await zk.close();
  }
}
