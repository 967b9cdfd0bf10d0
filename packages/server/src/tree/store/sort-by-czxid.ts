import type { NodeId, NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

const DIGIT_BITS = 11;
const DIGIT_MASK = (1 << DIGIT_BITS) - 1;

/**
 * Sorts nodes by czxid with a radix sort, in place and in linear time. A comparison sort of millions of nodes would miss
 * the CPU cache at nearly every comparison.
 */
export function sortByCzxid({ records }: NodeMemory, nodes: NodeId[]): NodeId[] {
  // Each item is two integers: one half of the czxid, and the node.
  let items = new Int32Array(2 * nodes.length);
  let spare = new Int32Array(items.length);
  for (let i = 0; i < nodes.length; i++) items[2 * i + 1] = nodes[i] as NodeId;
  for (const half of [at.CZXID + 1, at.CZXID]) {
    for (let i = 0; i < items.length; i += 2) items[i] = records.int(items[i + 1] as NodeId, half);
    for (let shift = 0; shift < 32; shift += DIGIT_BITS) {
      sortByDigit(items, spare, shift);
      [items, spare] = [spare, items];
    }
  }
  for (let i = 0; i < nodes.length; i++) nodes[i] = items[2 * i + 1] as NodeId;
  return nodes;
}

/** One pass of the radix sort: a stable counting sort of `items` into `target`. */
function sortByDigit(items: Int32Array, target: Int32Array, shift: number): void {
  const next = new Int32Array(DIGIT_MASK + 2);
  for (let i = 0; i < items.length; i += 2) {
    const after = (((items[i] as number) >>> shift) & DIGIT_MASK) + 1;
    next[after] = (next[after] as number) + 2;
  }
  for (let digit = 1; digit <= DIGIT_MASK; digit++) next[digit] = (next[digit] as number) + (next[digit - 1] as number);
  for (let i = 0; i < items.length; i += 2) {
    const digit = ((items[i] as number) >>> shift) & DIGIT_MASK;
    const to = next[digit] as number;
    next[digit] = to + 2;
    target[to] = items[i] as number;
    target[to + 1] = items[i + 1] as number;
  }
}
