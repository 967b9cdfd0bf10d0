/**
 * What the things take that clients can put on V8's heap, in bytes, rather too many than too few. The heap is smaller than
 * the machine's memory and ends the process when it is full, so they are counted; how full it is would tell of garbage.
 */
import type { ACL } from "@vivarium/core/protocol";
import { LONG_ACL_ENTRIES } from "./auth/grants.ts";

/** One letter beyond Latin-1 makes all of a text take two bytes. */
const LETTER_BYTES = 2;

/** A watched path of so many letters, and its place in two maps. */
export function heapOfPath(length: number): number {
  return 128 + LETTER_BYTES * length;
}

/** An entry of a SubtreeMap. */
export function heapOfSubtree(top: string): number {
  return 320 + LETTER_BYTES * top.length;
}

/** A list in the table; a long one has an index too. */
export function heapOfAcl(acl: readonly ACL[]): number {
  const bytes = acl.reduce((sum, { id }) => sum + 144 + LETTER_BYTES * (id.id?.length ?? 0), 256);
  return acl.length > LONG_ACL_ENTRIES ? 2 * bytes : bytes;
}
