import type { AnyEntry } from "../entry.ts";

export const BARRIERS: readonly AnyEntry[] = [];
