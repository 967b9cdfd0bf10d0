import type { NodeId } from "./node-memory.ts";
import type { NodeStore } from "./node-store.ts";

const MAX_COUNTER = 0x7fff_ffff;
/** A counter is tracked from 2^29, a quarter of its range. */
const TRACKED_SHIFT = 29;
/** Bounds memory and the time of a report, because a client can raise the sequence counters of any number of nodes. */
export const MAX_TRACKED_NODES = 1000;

/** The 32-bit counters of one znode. */
export interface NodeCounters {
  readonly path: string;
  /** The number of children ever created, which is the next sequence number. */
  readonly sequence: number;
  readonly version: number;
  readonly aversion: number;
}

/**
 * Tracks the znodes whose sequence counter, data version or ACL version is closest to overflow. For any other znode, a
 * write costs one comparison.
 *
 * If too many znodes qualify, those with the lowest counters are left out. Each is considered again at its next write.
 */
export class HighCounters {
  readonly #nodes: NodeStore;
  readonly #tracked = new Set<NodeId>();
  /** While the set is full, a counter must exceed this value to replace a tracked node. */
  #floor = 0;

  constructor(nodes: NodeStore) {
    this.#nodes = nodes;
  }

  /** Call after a counter of the node was set to `value`. */
  changed(id: NodeId, value: number): void {
    if (value >>> TRACKED_SHIFT !== 0) this.#track(id);
  }

  removing(id: NodeId): void {
    if (this.#tracked.size > 0 && this.#tracked.delete(id)) this.#floor = 0;
  }

  /** The highest counter as a fraction of its range: 0 if all are below a quarter, and 1 after an overflow. */
  get usage(): number {
    let highest = 0;
    for (const id of this.#tracked) highest = Math.max(highest, this.#highestOf(id));
    return highest / MAX_COUNTER;
  }

  /** Returns the `count` nodes that are closest to overflow, the closest first. */
  top(count: number): NodeCounters[] {
    const nodes = this.#nodes;
    return [...this.#tracked]
      .map((id) => ({ id, highest: this.#highestOf(id) }))
      .filter(({ highest }) => highest > 0)
      .sort((a, b) => b.highest - a.highest)
      .slice(0, count)
      .map(({ id }) => ({
        path: nodes.path(id),
        sequence: nodes.cversion(id),
        version: nodes.version(id),
        aversion: nodes.aversion(id),
      }));
  }

  #track(id: NodeId): void {
    const tracked = this.#tracked;
    if (tracked.has(id) || this.#highestOf(id) <= this.#floor) return;
    tracked.add(id);
    if (tracked.size <= MAX_TRACKED_NODES) return;
    let lowest = id;
    for (const other of tracked) if (this.#highestOf(other) < this.#highestOf(lowest)) lowest = other;
    tracked.delete(lowest);
    // The margin of 1% keeps steadily rising counters from causing this scan at every write.
    this.#floor = Math.min(1.01 * this.#highestOf(lowest), MAX_COUNTER);
  }

  #highestOf(id: NodeId): number {
    const nodes = this.#nodes;
    return Math.max(usedOf(nodes.cversion(id)), usedOf(nodes.version(id)), usedOf(nodes.aversion(id)));
  }
}

/**
 * How much of its range a counter has used, or 0 if it is too low to be tracked. A negative counter has overflowed,
 * except for -1, which ZooKeeper gives to the versions of /zookeeper/config.
 */
function usedOf(counter: number): number {
  if (counter < -1) return MAX_COUNTER;
  return counter < 1 << TRACKED_SHIFT ? 0 : counter;
}
