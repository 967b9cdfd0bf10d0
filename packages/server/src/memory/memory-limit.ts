import type { LogThrottle } from "@vivarium/core/runtime";
import { type DataTree, ZNODE_BYTES } from "../tree/index.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import type { MemoryGauge } from "./memory-gauge.ts";
import { type MemorySettings, RUNTIME_BYTES, splitMemory, unusedByTree } from "./memory-split.ts";

export interface MemoryLimitOptions {
  gauge: MemoryGauge;
  settings: MemorySettings;
  budget: Pick<MemoryBudget, "usedBytes">;
  tree: Pick<DataTree, "sizeBytes" | "peakSizeBytes" | "memoryBytes">;
  log: Pick<LogThrottle, "warn">;
}

/** The bytes that may be written between memory checks, each of which is a system call. */
const CHECK_INTERVAL_BYTES = 1 << 20;
/** A refused write counts as this many bytes, so that freed memory is noticed soon. */
const REFUSED_BYTES = 64 << 10;
/** Address space to keep free. The heap grows by many megabytes at a time, and V8 aborts if it cannot. */
const SPARE_ADDRESS_BYTES = 256 << 20;
/** If the process grows by this share in spite of the limit, the tree is not reusing memory and must stop growing. */
const TOLERANCE = 0.02;

/**
 * Refuses writes that grow the tree while the process uses too much memory, before the operating system kills it.
 * Reads, deletes, pings and session changes continue. The check runs where writes are prepared: on the leader or a
 * standalone server.
 *
 * Above the limit, the tree may not outgrow its peak size. A delete therefore frees capacity at once: the tree reuses
 * the memory, even if the process never returns it to the system. Every member's tree records its own peak size, so
 * this also holds for a leader that was elected after the deletes.
 */
export class MemoryLimit {
  readonly #options: MemoryLimitOptions;
  #sinceCheckBytes = CHECK_INTERVAL_BYTES;
  /** The maximum size of the tree; infinite while memory is available. */
  #maxTreeSize = Number.POSITIVE_INFINITY;
  /** The process's RSS, excluding buffers, when `#maxTreeSize` was set; 0 while memory is available. */
  #residentBytes = 0;
  /** The size of the tree at the last check. */
  #treeBytes = 0;
  /** Log fields that describe the shortage. */
  #shortage: Record<string, unknown> = {};

  constructor(options: MemoryLimitOptions) {
    this.#options = options;
  }

  /** Whether to refuse a write that grows the tree by `bytes`. */
  refuses(bytes: number): boolean {
    this.#sinceCheckBytes += bytes + ZNODE_BYTES;
    if (this.#sinceCheckBytes >= CHECK_INTERVAL_BYTES) this.#checkMemory();
    if (this.#maxTreeSize === Number.POSITIVE_INFINITY || this.#options.tree.sizeBytes < this.#maxTreeSize)
      return false;
    this.#sinceCheckBytes += REFUSED_BYTES;
    this.#options.log.warn("refused a write because there is no memory left", this.#shortage);
    return true;
  }

  #checkMemory(): void {
    const { gauge, tree, budget } = this.#options;
    const limitBytes = residentLimitBytes(this.#options);
    this.#sinceCheckBytes = 0;
    const residentBytes = gauge.residentBytes();
    const hasShrunk = tree.sizeBytes < this.#treeBytes;
    this.#treeBytes = tree.sizeBytes;
    const unchargedBytes = Math.max(residentBytes - budget.usedBytes, 1);
    const isAbove = residentBytes > limitBytes;
    if (!isAbove && gauge.addressSpaceLeftBytes() >= SPARE_ADDRESS_BYTES) {
      this.#maxTreeSize = Number.POSITIVE_INFINITY;
      this.#residentBytes = 0;
    } else if (unchargedBytes > this.#residentBytes * (1 + TOLERANCE)) {
      // Deletes also produce garbage, so a rise in RSS while the tree shrank does not mean that memory is not being
      // reused.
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
            advice: "delete znodes, or raise the address space limit (ulimit -v)",
          };
    }
  }
}

/**
 * The resident size above which the tree may not grow. The allocator retains much of the memory that clients have freed,
 * which must not fail the writes of a tree that is smaller than its part.
 */
function residentLimitBytes({ gauge, tree, settings, budget }: Omit<MemoryLimitOptions, "log">): number {
  const split = splitMemory(settings, gauge.totalBytes);
  const { processBytes, dataBytes } = split;
  if (unusedByTree(split, tree.memoryBytes) > 0) return processBytes;
  return Math.min(dataBytes + budget.usedBytes, processBytes);
}

/**
 * The resident size above which a server would now refuse writes that grow the tree. If `memoryLimit` allows more than
 * the machine or container has, it is the size at which the operating system would kill the process.
 */
export function writeLimitBytesOf(server: {
  readonly memory: MemoryGauge;
  readonly tree: MemoryLimitOptions["tree"];
  readonly config: MemoryLimitOptions["settings"];
  readonly listener: { readonly memoryBudget: MemoryLimitOptions["budget"] };
}): number {
  const { memory: gauge, tree, config: settings, listener } = server;
  return Math.min(residentLimitBytes({ gauge, tree, settings, budget: listener.memoryBudget }), gauge.totalBytes);
}

/** Whether a second tree may grow further, when both take `treeBytes` together. See docs/internals/memory.md#slack. */
export function hasMemoryForTrees(
  treeBytes: number,
  { gauge, settings, budget }: Pick<MemoryLimitOptions, "gauge" | "settings" | "budget">,
): boolean {
  if (gauge.addressSpaceLeftBytes() < SPARE_ADDRESS_BYTES) return false;
  const { processBytes, dataBytes, bufferBytes } = splitMemory(settings, gauge.totalBytes);
  if (!Number.isFinite(processBytes)) return true;
  const limitBytes = Math.min(processBytes, gauge.totalBytes);
  const usableBytes = dataBytes + (Number.isFinite(bufferBytes) ? bufferBytes : 0);
  // The resident size includes what the allocator has kept from an earlier upload. Trees that need no slack reuse it.
  const needsSlack = RUNTIME_BYTES + treeBytes + budget.usedBytes > usableBytes;
  const spareBytes = needsSlack ? Math.max(0, limitBytes - usableBytes) / 4 : 0;
  return gauge.residentBytes() <= limitBytes - spareBytes;
}

function megabytes(bytes: number): number {
  return Math.round(bytes / (1 << 20));
}
