/** Network profiles and steady loads, which the simulator and the recipes' contract suite share. */
export { type Load, LoadRun } from "./load-run.ts";
export { NETWORK_PROFILES, type NetworkProfile, type ProfileName, SITES } from "./network-profiles.ts";
export { RECIPE_LOADS } from "./recipe-loads.ts";
