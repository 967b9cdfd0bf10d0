// Compares the sequential nodes on a member with what the clients of writers.mjs have learned about their calls.

import { dirname } from "node:path/posix";

const SEQUENCE_DIGITS = 10;

/**
 * Returns the violations of each rule.
 * @param {import("./writers.mjs").Call[][]} sessions the calls of each session, in the order in which they were made
 * @param {string[]} paths the nodes that exist
 */
export function checkCreatedNodes(sessions, paths) {
  /** @type {Map<string, string[]>} */
  const nodesOf = new Map(sessions.flat().map(({ prefix }) => [prefix, []]));
  /** @type {Record<"missing" | "duplicated" | "ruledOut" | "reordered", string[]>} */
  const problems = { missing: [], duplicated: [], ruledOut: [], reordered: [] };
  for (const path of paths) {
    const nodes = nodesOf.get(path.slice(0, -SEQUENCE_DIGITS));
    if (nodes === undefined) throw new Error(`${path} belongs to no call`);
    nodes.push(path);
  }
  for (const calls of sessions) {
    let previous;
    for (const { prefix, path } of calls) {
      const nodes = nodesOf.get(prefix);
      if (path !== undefined && !nodes.includes(path)) problems.missing.push(`${path} is missing`);
      if (nodes.length > 1) problems.duplicated.push(`one call created ${nodes.join(" and ")}`);
      for (const node of nodes) {
        if (path === undefined) problems.ruledOut.push(`${node} exists, but its client has ruled it out`);
        if (previous !== undefined && isCreatedBefore(node, previous))
          problems.reordered.push(`${node} was created before ${previous}`);
        previous = node;
      }
    }
  }
  return problems;
}

/** Sequence numbers are comparable only within a folder. */
const isCreatedBefore = (node, other) =>
  dirname(node) === dirname(other) && node.slice(-SEQUENCE_DIGITS) < other.slice(-SEQUENCE_DIGITS);
