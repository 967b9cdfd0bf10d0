import type { AnyEntry } from "../entry.ts";

export const COUNTERS: readonly AnyEntry[] = [];
