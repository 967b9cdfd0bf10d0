import { NETWORK_PROFILES, type NetworkProfile, type ProfileName, SITES } from "@vivarium/test-support/load";
import type { Simulation } from "./simulation.ts";

const PROFILE_NAMES = Object.keys(NETWORK_PROFILES) as ProfileName[];

/** The network profile of a run. "mixed" lets the seed choose. */
export type NetworkChoice = ProfileName | "mixed";
export const NETWORKS: readonly NetworkChoice[] = [...PROFILE_NAMES, "mixed"];

/** Spreads the machines over the sites of a profile by the last part of their address, so c1 is beside s1 and s4. */
export function applyProfile(sim: Simulation, choice: NetworkChoice): NetworkProfile {
  const rng = sim.rng("profile");
  const firstSite = rng.pick(SITES);
  const name = choice === "mixed" ? rng.pick(PROFILE_NAMES) : choice;
  const profile = NETWORK_PROFILES[name];
  const siteOf = (address: string): number =>
    (firstSite + Number(address.slice(address.lastIndexOf(".") + 1)) - 1) % SITES.length;
  sim.network.route = (from, to) => profile.route(siteOf(from), siteOf(to));
  sim.trace.add("-", "seed", `network: ${name}, with s1 in site ${firstSite}`);
  return profile;
}
