import type { AnyEntry } from "../entry.ts";

export const DISCOVERY: readonly AnyEntry[] = [];
