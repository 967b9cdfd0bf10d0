/**
 * Refuses writes that make the tree grow while the process holds too much memory, before the system ends it. Everything
 * else goes on: reads, deletes, pings, sessions that come and go. Whoever decides on writes asks: a standalone server, or the
 * leader for all.
 *
 *   below the limit ─► above it: the tree may not outgrow its peak size ─► below it again
 *
 * A delete frees capacity at once, although the process returns the memory later or never: the tree reuses it. Every
 * member's tree records its own peak size, so this also holds for a leader that was elected after the deletes.
 */
import { type MemoryBudget, splitMemory } from "@vivarium/core/base";
import type { LogThrottle, MemoryGauge } from "@vivarium/core/runtime";
import { type DataTree, ZNODE_BYTES } from "../tree/index.ts";

export interface MemoryLimitOptions {
  gauge: MemoryGauge;
  settings: Parameters<typeof splitMemory>[0];
  budget: Pick<MemoryBudget, "usedBytes">;
  tree: Pick<DataTree, "sizeBytes" | "peakSizeBytes">;
  log: Pick<LogThrottle, "warn">;
}

/** How much may be written between looks at the gauge, which asks the operating system. */
const LOOK_BYTES = 1 << 20;
/** A refused write counts for so much, so that room is found soon. */
const REFUSED_BYTES = 64 << 10;
/** Address space to keep: the heap grows by many megabytes at a time, and ends the process when it cannot. */
const SPARE_ADDRESS_BYTES = 256 << 20;
/** If the process grows by this share in spite of the limit, the tree is not reusing memory and must stop growing. */
const TOLERANCE = 0.02;
/**
 * A tree below this share of the memory for data may grow until the process reaches `memoryLimit` itself. The allocator
 * keeps much of what a burst of buffers has freed, and that must not make a nearly empty server refuse writes.
 */
const SMALL_TREE_SHARE = 1 / 4;

export class MemoryLimit {
  readonly #options: MemoryLimitOptions;
  #sinceLookBytes = LOOK_BYTES;
  /** The size that the tree may not outgrow; infinite while there is memory. */
  #maxTreeSize = Number.POSITIVE_INFINITY;
  /** What the process held besides its buffers when that size was fixed; 0 while there is memory. */
  #residentBytes = 0;
  /** The size of the tree at the last look. */
  #treeBytes = 0;
  /** What there is too little of, for the log. */
  #shortage: Record<string, unknown> = {};

  constructor(options: MemoryLimitOptions) {
    this.#options = options;
  }

  /** Whether there is no memory for a write by which the tree grows by so many bytes. */
  refuses(bytes: number): boolean {
    this.#sinceLookBytes += bytes + ZNODE_BYTES;
    if (this.#sinceLookBytes >= LOOK_BYTES) this.#look();
    if (this.#maxTreeSize === Number.POSITIVE_INFINITY || this.#options.tree.sizeBytes < this.#maxTreeSize)
      return false;
    this.#sinceLookBytes += REFUSED_BYTES;
    this.#options.log.warn("refused a write, for there is no memory left", this.#shortage);
    return true;
  }

  #look(): void {
    const { gauge, tree, settings, budget } = this.#options;
    const { processBytes, dataBytes } = splitMemory(settings, gauge.totalBytes);
    const isSmall = tree.sizeBytes < SMALL_TREE_SHARE * dataBytes;
    const limitBytes = isSmall ? processBytes : Math.min(dataBytes + budget.usedBytes, processBytes);
    this.#sinceLookBytes = 0;
    const residentBytes = gauge.residentBytes();
    const hasShrunk = tree.sizeBytes < this.#treeBytes;
    this.#treeBytes = tree.sizeBytes;
    const unchargedBytes = Math.max(residentBytes - budget.usedBytes, 1);
    const isAbove = residentBytes > limitBytes;
    if (!isAbove && gauge.addressSpaceLeftBytes() >= SPARE_ADDRESS_BYTES) {
      this.#maxTreeSize = Number.POSITIVE_INFINITY;
      this.#residentBytes = 0;
    } else if (unchargedBytes > this.#residentBytes * (1 + TOLERANCE)) {
      // Deletes make garbage of their own: growth of the process while the tree shrank says nothing about reuse.
      const mayReuse = this.#maxTreeSize === Number.POSITIVE_INFINITY || hasShrunk;
      this.#maxTreeSize = Math.min(this.#maxTreeSize, mayReuse ? tree.peakSizeBytes : tree.sizeBytes);
      this.#residentBytes = unchargedBytes;
      this.#shortage = isAbove
        ? {
            residentMb: megabytes(residentBytes),
            limitMb: megabytes(limitBytes),
            advice: "delete znodes, or raise memoryLimit",
          }
        : {
            residentMb: megabytes(residentBytes),
            advice: "delete znodes, or raise the limit of address space (ulimit -v)",
          };
    }
  }
}

function megabytes(bytes: number): number {
  return Math.round(bytes / (1 << 20));
}
