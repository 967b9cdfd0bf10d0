// Reads the data, ACL and Stat of every node through the client port, as the superuser.

import { createHash } from "node:crypto";
import { IndependentClient } from "./independent-client.mjs";

/** Returns the `digest` scheme's ID for "user:password". */
export const digestId = (userAndPassword) => {
  const hash = createHash("sha1").update(userAndPassword).digest("base64");
  return `${userAndPassword.split(":")[0]}:${hash}`;
};

export const superUser = "super:interop";

/** Server properties that make `superUser` a superuser, on Apache and on Vivarium. */
export const superProperties = { "zookeeper.DigestAuthenticationProvider.superDigest": digestId(superUser) };

/** The number of nodes to read concurrently. */
const WINDOW = 500;

const text = (value) => (typeof value === "bigint" ? String(value) : value);
const plainStat = (stat) => Object.fromEntries(Object.entries(stat).map(([key, value]) => [key, text(value)]));

/**
 * @param {number} port
 * @param {{skip?: (path: string) => boolean, readOnly?: boolean}} [options] `skip` excludes a subtree. `readOnly`
 *   allows a server without a quorum.
 * @returns {Promise<Record<string, {data: string | null, acl: object[], children: string[],
 *   stat: Record<string, string | number>}>>}
 *   the nodes, sorted by path, with data in hex and 64-bit numbers as decimal strings
 */
export async function dumpTree(port, { skip = () => false, readOnly = false } = {}) {
  const client = await IndependentClient.connect({ port, timeOut: 30_000, readOnly });
  try {
    await client.request("auth", { scheme: "digest", auth: superUser });
    const nodes = {};
    const visit = async (path) => {
      const [data, acl, children] = await Promise.all([
        client.call("getData", { path }),
        client.call("getACL", { path }),
        client.call("getChildren2", { path }),
      ]);
      if (data.err === -101 || children.err === -101) return [];
      for (const reply of [data, acl, children]) {
        if (reply.err !== 0) throw new Error(`cannot read ${path}: error ${reply.err}`);
      }
      const names = children.value.children.toSorted();
      nodes[path] = {
        data: data.value.data?.toString("hex") ?? null,
        acl: acl.value.acl,
        children: names,
        stat: plainStat(children.value.stat),
      };
      return names.map((name) => (path === "/" ? `/${name}` : `${path}/${name}`)).filter((child) => !skip(child));
    };
    for (let level = ["/"]; level.length > 0; ) {
      const next = [];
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
export function compareTrees(expected, actual) {
  const lines = [];
  for (const path of Object.keys(expected)) {
    if (actual[path] === undefined) {
      lines.push(`${path}: missing`);
      continue;
    }
    for (const field of ["data", "acl", "children"]) {
      const [expectedValue, actualValue] = [JSON.stringify(expected[path][field]), JSON.stringify(actual[path][field])];
      if (expectedValue !== actualValue) lines.push(`${path}: ${field} is ${actualValue}, expected ${expectedValue}`);
    }
    for (const [field, expectedValue] of Object.entries(expected[path].stat)) {
      const actualValue = actual[path].stat[field];
      if (expectedValue !== actualValue) lines.push(`${path}: ${field} is ${actualValue}, expected ${expectedValue}`);
    }
  }
  for (const path of Object.keys(actual)) if (expected[path] === undefined) lines.push(`${path}: should not exist`);
  return lines;
}
