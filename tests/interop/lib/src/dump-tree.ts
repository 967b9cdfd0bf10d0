// Reads the data, ACL and Stat of every node through the client port, as the superuser.

import { createHash } from "node:crypto";
import { IndependentClient } from "./independent-client.ts";
import type { Acl, Stat } from "./records.ts";

/** Returns the `digest` scheme's ID for "user:password". */
export const digestId = (userAndPassword: string): string => {
  const hash = createHash("sha1").update(userAndPassword).digest("base64");
  return `${userAndPassword.split(":")[0]}:${hash}`;
};

export const superUser = "super:interop";

/** Server properties that make `superUser` a superuser, on Apache and on Vivarium. */
export const superProperties = { "zookeeper.DigestAuthenticationProvider.superDigest": digestId(superUser) };

/** The number of nodes to read concurrently. */
const WINDOW = 500;

const text = (value: bigint | number) => (typeof value === "bigint" ? String(value) : value);
const plainStat = (stat: Stat) => Object.fromEntries(Object.entries(stat).map(([key, value]) => [key, text(value)]));

/** A node with its data in hex, and 64-bit numbers as decimal strings. */
export interface DumpedNode {
  data: string | null;
  acl: Acl[] | null;
  children: string[];
  stat: Record<string, string | number>;
}

/** The nodes by path. */
export type TreeDump = Record<string, DumpedNode>;

export interface DumpOptions {
  /** Excludes a subtree. */
  readonly skip?: (path: string) => boolean;
  /** Allows a server without a quorum. */
  readonly readOnly?: boolean;
}

/** Returns the nodes, sorted by path. */
export async function dumpTree(
  port: number,
  { skip = () => false, readOnly = false }: DumpOptions = {},
): Promise<TreeDump> {
  const client = await IndependentClient.connect({ port, timeOut: 30_000, readOnly });
  try {
    await client.request("auth", { scheme: "digest", auth: superUser });
    const nodes: TreeDump = {};
    const visit = async (path: string): Promise<string[]> => {
      const [data, acl, children] = await Promise.all([
        client.call("getData", { path }),
        client.call("getACL", { path }),
        client.call("getChildren2", { path }),
      ]);
      if (data.err === -101 || children.err === -101) return [];
      if (data.value === undefined || acl.value === undefined || children.value === undefined) {
        const replies = [data, acl, children];
        const problem = replies.map(({ err, undecodable }) => undecodable ?? `error ${err}`).join(", ");
        throw new Error(`cannot read the data, ACL and children of ${path}: ${problem}`);
      }
      const names = children.value.children?.map(String).toSorted();
      if (names === undefined) throw new Error(`the list of children of ${path} is null`);
      nodes[path] = {
        data: data.value.data?.toString("hex") ?? null,
        acl: acl.value.acl,
        children: names,
        stat: plainStat(children.value.stat),
      };
      return names.map((name) => (path === "/" ? `/${name}` : `${path}/${name}`)).filter((child) => !skip(child));
    };
    for (let level = ["/"]; level.length > 0;) {
      const next: string[] = [];
      for (let at = 0; at < level.length; at += WINDOW) {
        const childLists = await Promise.all(level.slice(at, at + WINDOW).map(visit));
        for (const children of childLists) for (const child of children) next.push(child);
      }
      level = next;
    }
    return Object.fromEntries(Object.entries(nodes).sort(([a], [b]) => (a < b ? -1 : 1)));
  } finally {
    await client.close();
  }
}

/** Returns one line for each difference between two dumps. */
export function compareTrees(expected: TreeDump, actual: TreeDump): string[] {
  const lines: string[] = [];
  for (const [path, expectedNode] of Object.entries(expected)) {
    const actualNode = actual[path];
    if (actualNode === undefined) {
      lines.push(`${path}: missing`);
      continue;
    }
    for (const field of ["data", "acl", "children"] as const) {
      const [expectedValue, actualValue] = [JSON.stringify(expectedNode[field]), JSON.stringify(actualNode[field])];
      if (expectedValue !== actualValue) lines.push(`${path}: ${field} is ${actualValue}, expected ${expectedValue}`);
    }
    for (const [field, expectedValue] of Object.entries(expectedNode.stat)) {
      const actualValue = actualNode.stat[field];
      if (expectedValue !== actualValue) lines.push(`${path}: ${field} is ${actualValue}, expected ${expectedValue}`);
    }
  }
  for (const path of Object.keys(actual)) if (expected[path] === undefined) lines.push(`${path}: should not exist`);
  return lines;
}
