/**
 * Whether the disk of the log takes what is written to it: a small file is written, synced and removed. Whoever asks often
 * shares one answer, and a disk that hangs is told as such instead of being waited for. It is asked once: each question that
 * hangs holds one of the few threads by which the process reads and writes all its files.
 */
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FileMode } from "@vivarium/core/runtime";

const DEFAULT_TIMES = { sharedMs: 5000, patienceMs: 2000 };

export class DiskCheck {
  readonly #directory: string;
  readonly #times: typeof DEFAULT_TIMES;
  #writing: Promise<string | null> | null = null;
  #last: { readonly atMs: number; readonly problem: Promise<string | null> } | null = null;

  /** @param directory where the log is */
  constructor(directory: string, times = DEFAULT_TIMES) {
    this.#directory = directory;
    this.#times = times;
  }

  /** Null: it can be written. */
  problem(): Promise<string | null> {
    const nowMs = performance.now();
    const { sharedMs, patienceMs } = this.#times;
    if (this.#last === null || nowMs - this.#last.atMs > sharedMs) {
      this.#writing ??= write(join(this.#directory, `.probe-${process.pid}`)).finally(() => {
        this.#writing = null;
      });
      const problem = `${this.#directory} did not take a few bytes in ${patienceMs} ms`;
      const late = sleep(patienceMs, problem, { ref: false });
      this.#last = { atMs: nowMs, problem: Promise.race([this.#writing, late]) };
    }
    return this.#last.problem;
  }
}

async function write(path: string): Promise<string | null> {
  try {
    const file = await open(path, "w", FileMode.file);
    try {
      await file.write("vivarium");
      await file.datasync();
    } finally {
      await file.close();
    }
    await rm(path, { force: true });
    return null;
  } catch (error) {
    return `cannot write: ${(error as Error).message}`;
  }
}
