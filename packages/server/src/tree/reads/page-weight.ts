import type { BorrowedReader } from "@vivarium/core/jute";
import { MAX_UNINDEXED_CHILDREN } from "../store/child-index.ts";
import { NONE, type NodeStore } from "../store/node-store.ts";

/** The maximum number of names in a page of children. */
export const MAX_PAGE_CHILDREN = 10_000;

/** It is higher than in getChildren, because children in sorted order can be scattered in memory. */
const CHILD_WEIGHT = 256;
/** The most bytes of names that count towards the weight of a page. */
const MAX_PAGE_BYTES = 1 << 20;

/** Estimates the cost of one page of children, in the unit of `readWeight`. It consumes part of the request. */
export function pageWeight(nodes: NodeStore, reader: BorrowedReader): number {
  const pathAt = reader.skip(Math.max(0, reader.size()));
  const parent = nodes.find(reader.bytes, pathAt, reader.offset);
  if (parent === NONE) return 0;
  reader.number();
  reader.skip(Math.max(0, reader.size()));
  reader.number();
  const limit = Math.max(0, reader.int());
  // A small parent's children are all sorted, however few are requested.
  const visited = Math.max(MAX_UNINDEXED_CHILDREN, Math.min(limit, MAX_PAGE_CHILDREN));
  const count = Math.min(nodes.numChildren(parent), visited);
  return count * CHILD_WEIGHT + Math.min(nodes.childNameBytes(parent), MAX_PAGE_BYTES);
}
