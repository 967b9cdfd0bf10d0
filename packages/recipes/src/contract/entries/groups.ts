import type { AnyEntry } from "../entry.ts";

export const GROUPS: readonly AnyEntry[] = [];
