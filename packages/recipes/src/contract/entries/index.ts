import type { AnyEntry } from "../entry.ts";
import { BARRIERS } from "./barriers.ts";
import { CACHES } from "./caches.ts";
import { CONFIGURATION } from "./configuration.ts";
import { COUNTERS } from "./counters.ts";
import { DISCOVERY } from "./discovery.ts";
import { GROUPS } from "./groups.ts";
import { LEADERSHIP } from "./leadership.ts";
import { LOCKS } from "./locks.ts";
import { QUEUES } from "./queues.ts";
import { TRANSACTIONS } from "./transactions.ts";

/** The entries of all recipes. */
export const ENTRIES: readonly AnyEntry[] = [
  ...BARRIERS,
  ...CACHES,
  ...CONFIGURATION,
  ...COUNTERS,
  ...DISCOVERY,
  ...GROUPS,
  ...LEADERSHIP,
  ...LOCKS,
  ...QUEUES,
  ...TRANSACTIONS,
];

/** The first entry of each recipe, for the checks whose load is the same for all variants. */
export const ONE_ENTRY_PER_RECIPE: readonly AnyEntry[] = ENTRIES.filter(
  (entry) => entry === ENTRIES.find(({ name }) => name.split(" ")[0] === entry.name.split(" ")[0]),
);
