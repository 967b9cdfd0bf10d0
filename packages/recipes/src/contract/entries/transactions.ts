import type { AnyEntry } from "../entry.ts";

export const TRANSACTIONS: readonly AnyEntry[] = [];
