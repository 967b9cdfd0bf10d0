import type { Workload } from "../workload.ts";
import { children } from "./children.ts";
import { expiry } from "./expiry.ts";
import { sessions } from "./sessions.ts";
import { sizes } from "./sizes.ts";
import { storm } from "./storm.ts";
import { sequential, throughputWorkloads } from "./traffic.ts";
import { watches } from "./watches.ts";
import { ephemeral, multi, replicas } from "./writes.ts";

/** All workloads, in the order in which they run. */
export const workloads: readonly Workload[] = [
  ...throughputWorkloads,
  sequential,
  sizes,
  children,
  multi,
  ephemeral,
  replicas,
  watches,
  sessions,
  storm,
  expiry,
];
