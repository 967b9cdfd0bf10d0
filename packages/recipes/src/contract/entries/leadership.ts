import type { AnyEntry } from "../entry.ts";

export const LEADERSHIP: readonly AnyEntry[] = [];
