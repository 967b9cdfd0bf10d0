import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { javaScriptRuntime } from "./javascript-runtime.ts";

/** Reports this process's memory usage and limits. */
export interface MemoryGauge {
  /** The memory available in bytes: that of the machine, or the cgroup limit if lower. It may change at run time. */
  readonly totalBytes: number;
  /** The V8 heap limit (`--max-old-space-size`). V8 aborts the process beyond it. */
  readonly heapBytes: number;
  /** Returns the resident set size in bytes. */
  residentBytes(): number;
  /** Returns the remaining address space in bytes, which is infinite unless limited with `ulimit -v`. */
  addressSpaceLeftBytes(): number;
  /** Forces garbage collections. Undefined where that is not possible. */
  readonly collector?: GarbageCollector | undefined;
}

interface GarbageCollector {
  /** The bytes of all objects and buffers, including those that are garbage. */
  allocatedBytes(): number;
  /** The part of `allocatedBytes` that is in the heap. */
  heapUsedBytes(): number;
  /** The current size of the young generation, whether or not it is in use. A collection that shrinks the heap reduces it. */
  youngGenerationBytes(): number;
  /**
   * Runs a full garbage collection, which blocks the process.
   * @param shrinksHeap whether to compact the heap and return its free pages to the system, which takes about twice as long
   */
  collect(shrinksHeap?: boolean): void;
}

let collectGarbage: ((options?: object) => void) | undefined;

const v8Collector: GarbageCollector = {
  allocatedBytes() {
    const statistics = process.getBuiltinModule("node:v8").getHeapStatistics();
    return statistics.used_heap_size + statistics.external_memory;
  },
  heapUsedBytes: () => process.getBuiltinModule("node:v8").getHeapStatistics().used_heap_size,
  youngGenerationBytes() {
    const spaces = process.getBuiltinModule("node:v8").getHeapSpaceStatistics();
    return spaces.find(({ space_name }) => space_name === "new_space")?.space_size ?? 0;
  },
  collect(shrinksHeap = false) {
    if (collectGarbage === undefined) {
      // The flag adds `gc` only to contexts that are created after it is set.
      process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
      collectGarbage = process.getBuiltinModule("node:vm").runInNewContext("gc") as (options?: object) => void;
    }
    if (shrinksHeap) collectGarbage({ type: "major", execution: "sync", flavor: "last-resort" });
    else collectGarbage();
  },
};

/** A gauge that reports unlimited memory, for servers that share a process, as in the simulator. */
export const unlimitedMemory: MemoryGauge = {
  totalBytes: Number.POSITIVE_INFINITY,
  heapBytes: Number.POSITIVE_INFINITY,
  residentBytes: () => 0,
  addressSpaceLeftBytes: () => Number.POSITIVE_INFINITY,
};

/** How long `totalBytes` is cached. Reading it opens several files, but a container can be resized while it runs. */
const TOTAL_CACHE_MS = 1000;

export class NodeMemoryGauge implements MemoryGauge {
  readonly collector: GarbageCollector | undefined = javaScriptRuntime.hasV8Heap ? v8Collector : undefined;
  readonly #addressSpaceBytes: number;
  #totalBytes = 0;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  constructor() {
    this.#addressSpaceBytes = Number(matchInFile("/proc/self/limits", /^Max address space +([0-9]+) /m) ?? Infinity);
  }

  get totalBytes(): number {
    const nowMs = performance.now();
    if (nowMs - this.#refreshedMs < TOTAL_CACHE_MS) return this.#totalBytes;
    this.#refreshedMs = nowMs;
    // constrainedMemory() returns 0 if the limit is unknown, and a huge number if there is none.
    this.#totalBytes = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
    return this.#totalBytes;
  }

  get heapBytes(): number {
    // Bun has no heap limit. It reports a number that grows with the heap.
    if (!javaScriptRuntime.hasV8Heap) return this.totalBytes;
    return Math.min(process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit, this.totalBytes);
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  addressSpaceLeftBytes(): number {
    if (this.#addressSpaceBytes === Number.POSITIVE_INFINITY) return this.#addressSpaceBytes;
    return this.#addressSpaceBytes - 1024 * Number(matchInFile("/proc/self/status", /^VmSize:\s+([0-9]+) kB/m) ?? 0);
  }
}

function matchInFile(file: string, pattern: RegExp): string | undefined {
  try {
    return pattern.exec(readFileSync(file, "utf8"))?.[1];
  } catch {
    // This platform has no /proc.
    return undefined;
  }
}
