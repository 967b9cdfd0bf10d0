import { freemem, totalmem } from "node:os";
import { cgroupAvailableBytes, cgroupMemoryBytes, javaScriptRuntime, readKernelFile } from "@vivarium/core/runtime";

/** Reports this process's memory usage and limits. */
export interface MemoryGauge {
  /** The memory available in bytes: that of the machine, or a lower limit of the cgroup or of `ulimit`. It may change at run time. */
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
  readonly #addressSpaceBytes = processLimitBytes(/^Max address space +([0-9]+) /m);
  readonly #dataBytes = processLimitBytes(/^Max data size +([0-9]+) /m);
  #totalBytes = 0;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  get totalBytes(): number {
    const nowMs = performance.now();
    if (nowMs - this.#refreshedMs < TOTAL_CACHE_MS) return this.#totalBytes;
    this.#refreshedMs = nowMs;
    this.#totalBytes = Math.min(cgroupMemoryBytes(), totalmem(), this.#addressSpaceBytes, this.#dataBytes);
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

/** Returns how much more memory this process can use, on its machine and in its cgroup. */
export function availableMemoryBytes(): number {
  return Math.min(cgroupAvailableBytes(), freemem(), new NodeMemoryGauge().totalBytes - process.memoryUsage.rss());
}

function processLimitBytes(pattern: RegExp): number {
  return Number(matchInFile("/proc/self/limits", pattern) ?? Number.POSITIVE_INFINITY);
}

function matchInFile(file: string, pattern: RegExp): string | undefined {
  return pattern.exec(readKernelFile(file) ?? "")?.[1];
}
