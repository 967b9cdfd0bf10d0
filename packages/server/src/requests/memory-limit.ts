/**
 * Refuses writes that make the tree grow while the process holds too much memory, before the system ends it. Everything
 * else goes on: reads, deletes, pings, sessions that come and go. Whoever decides on writes asks: a standalone server, or the
 * leader for all.
 *
 *   below the limit ─► above it: the tree may not outgrow its size of that moment ─► below it again
 *
 * What is deleted makes room at once, although the memory is given back later or never: the tree uses it again.
 */
import type { LogThrottle, MemoryGauge } from "@vivarium/runtime";

export interface MemoryLimitOptions {
  gauge: MemoryGauge;
  /** Bytes, or up to 1 a share of all that there is; 0 for no limit. */
  limit: number;
  /** How large the tree is, in whatever unit. */
  treeSize(): number;
  log: Pick<LogThrottle, "warn">;
}

/** How much may be written between looks at the gauge, which asks the operating system. */
const LOOK_BYTES = 1 << 20;
/** What a znode needs besides its path and data, roughly. */
export const ZNODE_BYTES = 128;
/** A refused write counts for so much, so that room is found soon. */
const REFUSED_BYTES = 64 << 10;
/** Address space to keep: the heap grows by many megabytes at a time, and ends the process when it cannot. */
const SPARE_ADDRESS_BYTES = 256 << 20;
/** When the process has grown by this share in spite of the limit, the tree's present size counts. */
const TOLERANCE = 0.02;

/** A limit that is given in bytes, or up to 1 as a share of so many; infinite for 0, which is no limit. */
export function limitInBytes(limit: number, allBytes: number): number {
  if (limit === 0) return Number.POSITIVE_INFINITY;
  return limit <= 1 ? Math.floor(limit * allBytes) : limit;
}

export class MemoryLimit {
  readonly #options: MemoryLimitOptions;
  #sinceLookBytes = LOOK_BYTES;
  /** The size that the tree may not outgrow; infinite while there is memory. */
  #maxTreeSize = Number.POSITIVE_INFINITY;
  /** What the process held when that was settled. */
  #residentBytes = 0;
  /** What there is too little of, for the log. */
  #shortage: Record<string, unknown> = {};

  constructor(options: MemoryLimitOptions) {
    this.#options = options;
  }

  /** Whether there is no memory for a write by which the tree grows by so many bytes. */
  refuses(bytes: number): boolean {
    this.#sinceLookBytes += bytes + ZNODE_BYTES;
    if (this.#sinceLookBytes >= LOOK_BYTES) this.#look();
    if (this.#maxTreeSize === Number.POSITIVE_INFINITY || this.#options.treeSize() < this.#maxTreeSize) return false;
    this.#sinceLookBytes += REFUSED_BYTES;
    this.#options.log.warn("refused a write, for there is no memory left", this.#shortage);
    return true;
  }

  #look(): void {
    const { gauge, treeSize, limit } = this.#options;
    const limitBytes = limitInBytes(limit, gauge.totalBytes);
    this.#sinceLookBytes = 0;
    const residentBytes = gauge.residentBytes();
    const isAbove = residentBytes > limitBytes;
    if (!isAbove && gauge.addressSpaceLeftBytes() >= SPARE_ADDRESS_BYTES) {
      this.#maxTreeSize = Number.POSITIVE_INFINITY;
      this.#residentBytes = 0;
    } else if (residentBytes > this.#residentBytes * (1 + TOLERANCE)) {
      this.#maxTreeSize = Math.min(this.#maxTreeSize, treeSize());
      this.#residentBytes = residentBytes;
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
