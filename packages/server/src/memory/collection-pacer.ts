import type { Clock } from "@vivarium/core/runtime";
import type { MemoryBudget } from "./memory-budget.ts";
import type { MemoryGauge } from "./memory-gauge.ts";
import { limitsBorrowing } from "./memory-lender.ts";
import { type MemorySettings, slackOf, splitMemory } from "./memory-split.ts";

/** Garbage is collected when the allocated memory has grown by this share of the limit, or by the minimum below. */
const GARBAGE_SHARE = 0.04;
/**
 * The minimum growth that triggers a collection. It is larger than a semi-space of 16 MiB, which V8 collects promptly on
 * its own.
 */
const MIN_GARBAGE_BYTES = 20 << 20;
/** After a garbage collection, the next one is delayed by this multiple of its duration. */
const COOLDOWN_FACTOR = 3;
/** Near the limit, the next collection is delayed only by as much as the last one took longer than this. */
const SHORT_COLLECTION_MS = 50;
/** Once collections have taken this long in one event-loop turn, the full cooldown applies even at the limit. */
const MAX_COLLECTED_MS = 500;
/** The share of the slack that the young generation may take. V8 lets it grow further, because it does not know the slack. */
const YOUNG_GENERATION_SHARE = 1 / 8;

export interface CollectionPacerOptions {
  readonly config: MemorySettings;
  readonly budget: Pick<MemoryBudget, "usedBytes">;
  readonly gauge: MemoryGauge;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/**
 * Forces garbage collections while the process is close to its limit. V8 does not know `memoryLimit`, and lets dropped
 * buffers and watches pile up to several times the live data.
 */
export class CollectionPacer {
  readonly #options: CollectionPacerOptions;
  /** The lowest allocated size seen since the last collection. */
  #liveBytes = 0;
  /** The same for the heap alone. */
  liveHeapBytes = 0;
  /** The most that `liveHeapBytes` has been since the heap last returned its free pages. */
  #peakHeapBytes = 0;
  #lastCollection = { endMs: 0, durationMs: 0 };
  /** The time that collections have taken since `startTurn`. */
  #collectedMs = 0;
  /** The difference, at the last check, between RSS and the threshold at which garbage is collected. */
  headroomBytes = 0;

  constructor(options: CollectionPacerOptions) {
    this.#options = options;
  }

  /** Like `check`, for the first check of an event-loop turn. */
  startTurn(): void {
    this.#collectedMs = 0;
    this.check();
  }

  /** Collects garbage if that is due. */
  check(): void {
    const { config, budget, gauge } = this.#options;
    const split = splitMemory(config, gauge.totalBytes);
    const { processBytes, bufferBytes, dataBytes } = split;
    const garbageBytes = Math.max(GARBAGE_SHARE * Math.min(processBytes, gauge.totalBytes), MIN_GARBAGE_BYTES);
    const residentBytes = gauge.residentBytes();
    const borrowedBytes = Math.max(0, budget.usedBytes - bufferBytes);
    // Borrowed memory is not garbage, so it postpones collections, but only until the borrowing would be reduced.
    const ownBytes = residentBytes - Math.min(borrowedBytes, slackOf(split) / 2);
    // Collection starts below the limit at which the tree stops growing, so that garbage does not use memory meant for
    // the tree.
    this.headroomBytes = dataBytes - garbageBytes - ownBytes;
    const heapUsedBytes = gauge.collector?.heapUsedBytes() ?? 0;
    this.liveHeapBytes = Math.min(this.liveHeapBytes, heapUsedBytes);
    // Only a collection shows how much of a full heap is live.
    if (borrowedBytes > 0 && limitsBorrowing(heapUsedBytes / gauge.heapBytes))
      this.headroomBytes = Math.min(this.headroomBytes, -1);
    if (this.headroomBytes >= 0) return;
    const usesSlack = ownBytes > dataBytes + bufferBytes;
    const leftBytes = processBytes - residentBytes;
    const { durationMs } = this.#lastCollection;
    let cooldownMs = COOLDOWN_FACTOR * durationMs;
    // Once the slack is in use, memory matters more than the time that short collections take.
    if (usesSlack && leftBytes > 0 && this.#collectedMs < MAX_COLLECTED_MS) {
      // The garbage of one more cooldown could take the process above its limit.
      const isAtLimit = leftBytes < Math.min(garbageBytes, slackOf(split) / 4);
      cooldownMs = isAtLimit ? 0 : durationMs - SHORT_COLLECTION_MS;
    }
    const maxYoungBytes = usesSlack ? YOUNG_GENERATION_SHARE * slackOf(split) : Number.POSITIVE_INFINITY;
    this.#collectAbove(garbageBytes, { cooldownMs, maxYoungBytes });
  }

  #collectAbove(
    garbageBytes: number,
    { cooldownMs, maxYoungBytes }: { cooldownMs: number; maxYoungBytes: number },
  ): void {
    const { gauge, clock } = this.#options;
    const { collector } = gauge;
    if (collector === undefined) return;
    const allocatedBytes = collector.allocatedBytes();
    this.#liveBytes = Math.min(this.#liveBytes, allocatedBytes);
    const startMs = clock.monotonicMs();
    if (allocatedBytes - this.#liveBytes < garbageBytes || startMs < this.#lastCollection.endMs + cooldownMs) return;
    // V8 keeps the pages that disconnected clients have freed, where the tree cannot use them.
    const hasFreePages = this.#peakHeapBytes - this.liveHeapBytes > garbageBytes;
    const shrinksHeap = hasFreePages || collector.youngGenerationBytes() > maxYoungBytes;
    collector.collect(shrinksHeap);
    const endMs = clock.monotonicMs();
    this.#lastCollection = { endMs, durationMs: endMs - startMs };
    this.#collectedMs += endMs - startMs;
    this.#liveBytes = collector.allocatedBytes();
    this.liveHeapBytes = collector.heapUsedBytes();
    this.#peakHeapBytes = Math.max(shrinksHeap ? 0 : this.#peakHeapBytes, this.liveHeapBytes);
  }
}
