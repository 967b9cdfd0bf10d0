import type { AnyEntry } from "../entry.ts";

export const LOCKS: readonly AnyEntry[] = [];
