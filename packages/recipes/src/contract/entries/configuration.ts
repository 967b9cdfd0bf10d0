import type { AnyEntry } from "../entry.ts";

export const CONFIGURATION: readonly AnyEntry[] = [];
