import type { AnyEntry } from "../entry.ts";

export const CACHES: readonly AnyEntry[] = [];
