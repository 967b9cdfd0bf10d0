import assert from "node:assert/strict";
import type { ZooKeeper } from "@vivarium/client";
import { LoadRun, NETWORK_PROFILES, type NetworkProfile, RECIPE_LOADS, SITES } from "@vivarium/test-support/load";
import { distantNetwork } from "../distant-network.ts";
import { type Check, PATH, type Scenario } from "../scenario.ts";

const SERVER_SITE = 2;
/** The sites of the three contenders. */
const PLACEMENTS = { equal: [0, 0, 0], unequal: SITES };

/** The checks that run a recipe's steady load on each network profile. */
export const PROGRESS_CHECKS: readonly Check[] = Object.entries(NETWORK_PROFILES).flatMap(([name, profile]) =>
  Object.entries(PLACEMENTS).map(([placement, sites]) => ({
    id: `progress: ${name}, ${placement}`,
    title: "completes the work of every client in time while the load continues",
    run: (scenario: Scenario) => checkProgress(scenario, profile, sites),
  })),
);

async function checkProgress(scenario: Scenario, profile: NetworkProfile, sites: readonly number[]): Promise<void> {
  const { server, entry } = scenario;
  const [name = ""] = entry.name.split(" ");
  const load = RECIPE_LOADS[name];
  assert.ok(load !== undefined, `${name} has no load; add one to RECIPE_LOADS`);
  const { clock, network, random } = server.clientOptions;
  const connectFrom = (site: number): Promise<ZooKeeper> =>
    server.connect({ network: distantNetwork(network, clock, profile.route(site, SERVER_SITE)) });
  const clients = await server.advanceUntil(Promise.all(sites.map(connectFrom)));
  const writer = await server.connect();
  const run = new LoadRun(load, { clients, writer, path: PATH, clock, random, roundTripMs: profile.roundTripMs });
  try {
    await server.advanceUntil(run.check());
  } finally {
    await server.advanceUntil(Promise.all(clients.map((zk) => zk.close())));
  }
}
