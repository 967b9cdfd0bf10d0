/** How much memory this process holds, and how much it may hold. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";

export interface MemoryGauge {
  /** What it may hold in bytes: the memory of the machine, or less where its control group (cgroup) says so. It may change. */
  readonly totalBytes: number;
  /** What its objects may take: V8 ends the process beyond that (`--max-old-space-size`). */
  readonly heapBytes: number;
  /** What it holds, in bytes. */
  residentBytes(): number;
  /** What is left of its address space, in bytes: infinite unless limited (`ulimit -v`). */
  addressSpaceLeftBytes(): number;
  /** Undefined where garbage collection cannot be forced. */
  readonly collector?: GarbageCollector;
}

interface GarbageCollector {
  /** The bytes of all objects and buffers, including those that are garbage. */
  allocatedBytes(): number;
  /** Runs a full garbage collection, which blocks the process. */
  collect(): void;
}

let collectGarbage: (() => void) | undefined;

const v8Collector: GarbageCollector = {
  allocatedBytes() {
    const statistics = process.getBuiltinModule("node:v8").getHeapStatistics();
    return statistics.used_heap_size + statistics.external_memory;
  },
  collect() {
    if (collectGarbage === undefined) {
      // The flag adds `gc` only to contexts that are created after it is set.
      process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
      collectGarbage = process.getBuiltinModule("node:vm").runInNewContext("gc") as () => void;
    }
    collectGarbage();
  },
};

/** For servers that share a process, as in a simulation: none of them ever has too little. */
export const boundlessMemory: MemoryGauge = {
  totalBytes: Number.POSITIVE_INFINITY,
  heapBytes: Number.POSITIVE_INFINITY,
  residentBytes: () => 0,
  addressSpaceLeftBytes: () => Number.POSITIVE_INFINITY,
};

/** Asking costs several files; a container may be given more or less while it runs. */
const TOTAL_GOOD_FOR_MS = 1000;

export class NodeMemoryGauge implements MemoryGauge {
  readonly collector: GarbageCollector = v8Collector;
  readonly #addressSpaceBytes: number;
  #totalBytes = 0;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor() {
    this.#addressSpaceBytes = Number(find("/proc/self/limits", /^Max address space +([0-9]+) /m) ?? Infinity);
  }

  get totalBytes(): number {
    const nowMs = performance.now();
    if (nowMs - this.#askedMs < TOTAL_GOOD_FOR_MS) return this.#totalBytes;
    this.#askedMs = nowMs;
    // 0 where nothing is known of a limit, and an absurd number where there is none.
    this.#totalBytes = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
    return this.#totalBytes;
  }

  get heapBytes(): number {
    return Math.min(process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit, this.totalBytes);
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  addressSpaceLeftBytes(): number {
    if (this.#addressSpaceBytes === Number.POSITIVE_INFINITY) return this.#addressSpaceBytes;
    return this.#addressSpaceBytes - 1024 * Number(find("/proc/self/status", /^VmSize:\s+([0-9]+) kB/m) ?? 0);
  }
}

function find(file: string, pattern: RegExp): string | undefined {
  try {
    return pattern.exec(readFileSync(file, "utf8"))?.[1];
  } catch {
    // Not on this platform.
    return undefined;
  }
}
