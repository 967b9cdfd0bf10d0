import { fdatasync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { FileMode } from "@vivarium/core/runtime";
import type { ServerStatus } from "@vivarium/server/internal/service";

const DEFAULT_CACHE_MS = 5000;

/**
 * Checks that the log directory is writable by writing, syncing and removing a small file. The result is cached, and a
 * hanging disk is reported after a timeout. Only one write is in flight at a time, because each blocked write occupies
 * a thread of libuv's small pool.
 */
export class DiskCheck {
  readonly #directory: string;
  readonly #monitor: ServerStatus["diskMonitor"];
  readonly #cacheMs: number;
  #writing: Promise<string | null> | null = null;
  #last: { readonly atMs: number; readonly problem: Promise<string | null> } | null = null;

  /**
   * @param directory the transaction log directory
   * @param monitor times the write like any other, so that it also finds the stalled disk of an idle server
   */
  constructor(directory: string, monitor: ServerStatus["diskMonitor"], cacheMs = DEFAULT_CACHE_MS) {
    this.#directory = directory;
    this.#monitor = monitor;
    this.#cacheMs = cacheMs;
  }

  /** Resolves to a description of the failure, or to null if the disk is writable. */
  problem(): Promise<string | null> {
    const { stall, limitMs: timeoutMs } = this.#monitor;
    if (stall !== undefined) return Promise.resolve(stall);
    const nowMs = performance.now();
    if (this.#last === null || nowMs - this.#last.atMs > this.#cacheMs) {
      const path = join(this.#directory, `.probe-${process.pid}`);
      this.#writing ??= this.#monitor.track(path, write(path)).finally(() => {
        this.#writing = null;
      });
      const problem = `a test write to ${this.#directory} did not complete within ${timeoutMs} ms`;
      const timeout = sleep(timeoutMs, problem, { ref: false });
      this.#last = { atMs: nowMs, problem: Promise.race([this.#writing, timeout]) };
    }
    return this.#last.problem;
  }
}

async function write(path: string): Promise<string | null> {
  try {
    const file = await open(path, "w", FileMode.file);
    try {
      await file.write("vivarium");
      // Yarn Plug'n'Play replaces FileHandle with a class that cannot sync.
      await promisify(fdatasync)(file.fd);
    } finally {
      await file.close();
    }
    await rm(path, { force: true });
    return null;
  } catch (error) {
    return `cannot write: ${(error as Error).message}`;
  }
}
