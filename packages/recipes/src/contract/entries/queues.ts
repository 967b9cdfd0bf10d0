import type { AnyEntry } from "../entry.ts";

export const QUEUES: readonly AnyEntry[] = [];
