import { ENTRIES } from "../entries/index.ts";
import type { AnyEntry } from "../entry.ts";
import { PLAIN_CLIENT } from "./plain-writes.ts";

export { FAULTS } from "./faults.ts";
export { defineSweep, sweep } from "./sweep.ts";

/** Everything that the sweep tests. */
export const SWEPT_ENTRIES: readonly AnyEntry[] = [PLAIN_CLIENT, ...ENTRIES];
