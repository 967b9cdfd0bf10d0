// Reads and compares whole trees. The load must be paused.

import { inspect, isDeepStrictEqual } from "node:util";
import { observe } from "@vivarium/fault-injection-tests";
import { closeSession, sync } from "@vivarium/test-support";
import { CheckingClient, ConnectionLost } from "@vivarium/test-support/processes";
import { until } from "./until.mjs";

/** Returns the data and Stat of every znode below these roots. */
export function readTree(port, roots) {
  return until(`the tree of the server on port ${port}`, async () => {
    let client;
    try {
      client = await CheckingClient.connect({ port });
      await client.send(sync("/"));
      const subtrees = await Promise.all(roots.map((root) => observe(client, root)));
      await client.send(closeSession);
      return new Map(subtrees.flatMap((subtree) => [...subtree]));
    } catch (error) {
      if (error instanceof ConnectionLost || error.message.includes("is listed by its parent")) return null;
      throw error;
    } finally {
      client?.destroy();
    }
  });
}

/**
 * Checks that other trees equal that of the server on `port`, and returns that tree. Sessions expire and containers are
 * deleted even without load, so the comparison is repeated if the server's own tree has changed meanwhile.
 *
 * @param {() => Promise<Record<string, Map<string, unknown>>>} readOthers returns the other trees by name
 */
export function checkEqualTrees(port, roots, readOthers) {
  return until("the tree to stop changing", async () => {
    const expected = await readTree(port, roots);
    for (const [name, actual] of Object.entries(await readOthers())) {
      const path = firstDifference(expected, actual);
      if (path === undefined) continue;
      if (firstDifference(expected, await readTree(port, roots)) !== undefined) return null;
      throw new Error(
        `${name} differs at ${path}: expected ${inspect(expected.get(path))}, got ${inspect(actual.get(path))}`,
      );
    }
    return expected;
  });
}

function firstDifference(a, b) {
  return [...new Set([...a.keys(), ...b.keys()])].find((path) => !isDeepStrictEqual(a.get(path), b.get(path)));
}
