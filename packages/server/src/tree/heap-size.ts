/**
 * Conservative estimates, in bytes, of the objects that clients can create on V8's heap. The heap is smaller than the
 * machine's memory, and the process crashes when it is full. Actual heap usage includes garbage, so it cannot serve as
 * a limit.
 */
import type { ACL } from "@vivarium/core/protocol";
import { LONG_ACL_ENTRIES } from "./acl/grants.ts";

/** One character outside Latin-1 makes V8 use two bytes for every character of a string. */
const CHAR_BYTES = 2;

/** Estimates the heap usage of a watched path of this length, including its entries in two maps. */
export function heapOfPath(length: number): number {
  return 128 + CHAR_BYTES * length;
}

/** The heap usage of a further watch on a path: its entries in a map and in a set, which are two thirds full on average. */
export const SHARED_WATCH_BYTES = 80;

/** Estimates the heap usage of a path that has several watchers, without their watches. */
export function heapOfSharedPath(length: number): number {
  return heapOfPath(length) + 128;
}

/** Estimates the heap usage of a SubtreeMap entry. */
export function heapOfSubtree(top: string): number {
  return 320 + CHAR_BYTES * top.length;
}

/** Estimates the heap usage of a list in the ACL table. A long list also has an index. */
export function heapOfAcl(acl: readonly ACL[]): number {
  const bytes = acl.reduce((sum, { id }) => sum + 144 + CHAR_BYTES * (id.id?.length ?? 0), 256);
  return acl.length > LONG_ACL_ENTRIES ? 2 * bytes : bytes;
}
