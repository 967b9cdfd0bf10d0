import { ENTRIES } from "../entries/index.ts";
import type { AnyEntry } from "../entry.ts";
import { PLAIN_CLIENT } from "./plain-writes.ts";

/** @public The mutant tests import these with a computed specifier, which the check for unused exports cannot follow. */
export { FAULTS } from "./faults.ts";
/** @public */
export { defineSweep, sweep } from "./sweep.ts";

/** Everything that the sweep tests. */
export const SWEPT_ENTRIES: readonly AnyEntry[] = [PLAIN_CLIENT, ...ENTRIES];
