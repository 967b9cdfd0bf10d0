import { stat } from "node:fs/promises";
import type { Clock, Timer } from "./clock.ts";

const POLL_INTERVAL_MS = 2000;

/** Returns a string that changes whenever one of the files does, or its permissions. */
export async function filesVersion(paths: readonly string[]): Promise<string> {
  const versions = paths.map(async (path) => {
    const info = await stat(path).catch(() => null);
    return info === null ? "missing" : `${info.ino} ${info.mtimeMs} ${info.size} ${info.mode} ${info.uid} ${info.gid}`;
  });
  return (await Promise.all(versions)).join();
}

export interface FilePollerOptions {
  readonly paths: readonly string[];
  /** The {@link filesVersion} from before the caller read the files. If omitted, the first poll reports a change. */
  readonly version?: string;
  readonly clock: Clock;
  /** Must not reject. The next poll waits for it. */
  onChange(): Promise<void>;
}

/** Reports changes to files. It polls, because notifications miss the symlink swaps with which Kubernetes updates secrets. */
export class FilePoller {
  readonly #options: FilePollerOptions;
  #version: string | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: FilePollerOptions) {
    this.#options = options;
    this.#version = options.version;
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(POLL_INTERVAL_MS, () => void this.#poll(), { background: true });
  }

  async #poll(): Promise<void> {
    const version = await filesVersion(this.#options.paths);
    if (version !== this.#version && !this.#isClosed) {
      this.#version = version;
      await this.#options.onChange();
    }
    this.#schedule();
  }
}
