import type { Clock, Disk, DiskFile, OpenMode, Timer } from "@vivarium/core/runtime";

/**
 * Returns zeroed I/O counters. The wrappers in this file count a server's calls to its clock and disk. Work inside the
 * fake implementations is not counted.
 */
export const noCounts = () => ({
  /** Writes to client and quorum sockets. */
  socketWrites: 0,
  socketBytes: 0,
  /** File writes and truncations. */
  diskWrites: 0,
  diskBytes: 0,
  diskSyncs: 0,
  /** Timers set. */
  timers: 0,
  /** Callbacks deferred to a later event-loop turn. */
  deferred: 0,
  /** Event-loop turns until all responses were sent. */
  turns: 0,
});
export type Counts = ReturnType<typeof noCounts>;
export type CountName = keyof Counts;

export class CountedClock implements Clock {
  readonly #clock: Clock;
  readonly #counts: Counts;

  constructor(clock: Clock, counts: Counts) {
    this.#clock = clock;
    this.#counts = counts;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    this.#counts.timers++;
    return this.#clock.setTimer(delayMs, callback);
  }

  defer(callback: () => void): void {
    this.#counts.deferred++;
    this.#clock.defer(callback);
  }
}

/**
 * Wraps a disk with counters. Transaction log data is discarded, because it is never read and would fill the memory.
 */
export function countedDisk({ disk, clock, counts }: { disk: Disk; clock: Clock; counts: Counts }): Disk {
  const open = async (path: string, mode: OpenMode): Promise<DiskFile> => {
    const discards = mode === "create" && /\/log\.[0-9a-f]+$/.test(path);
    const file = discards ? new DiscardingFile(path, clock) : await disk.open(path, mode);
    return countedFile(file, counts);
  };
  return {
    open,
    readDirectory: (path) => disk.readDirectory(path),
    stat: (path) => disk.stat(path),
    link: (from, to) => disk.link(from, to),
    rename: (from, to) => disk.rename(from, to),
    unlink: (path) => disk.unlink(path),
    makeDirectory: (path) => disk.makeDirectory(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    freeBytes: (path) => disk.freeBytes(path),
    syncDirectory: (path) => disk.syncDirectory(path),
    lock: (directory, holder) => disk.lock(directory, holder),
  };
}

function countedFile(file: DiskFile, counts: Counts): DiskFile {
  const countWrite = (bytes: Uint8Array): void => {
    counts.diskWrites++;
    counts.diskBytes += bytes.length;
  };
  return {
    path: file.path,
    write(bytes, position) {
      countWrite(bytes);
      return file.write(bytes, position);
    },
    writeDurably(bytes, position) {
      countWrite(bytes);
      counts.diskSyncs++;
      return file.writeDurably(bytes, position);
    },
    datasync() {
      counts.diskSyncs++;
      return file.datasync();
    },
    truncate(size) {
      counts.diskWrites++;
      return file.truncate(size);
    },
    read: (target, position) => file.read(target, position),
    size: () => file.size(),
    close: () => file.close(),
  };
}

/** A file that discards all writes and completes them one event-loop turn later. */
class DiscardingFile implements DiskFile {
  readonly path: string;
  readonly #clock: Clock;
  #size = 0;

  constructor(path: string, clock: Clock) {
    this.path = path;
    this.#clock = clock;
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    this.#size = Math.max(this.#size, position + bytes.length);
    return this.datasync();
  }

  writeDurably(bytes: Uint8Array, position: number): Promise<void> {
    return this.write(bytes, position);
  }

  datasync(): Promise<void> {
    return new Promise((resolve) => this.#clock.defer(resolve));
  }

  async read(): Promise<number> {
    throw new Error(`cannot read ${this.path}: its contents were discarded`);
  }

  async truncate(size: number): Promise<void> {
    this.#size = size;
  }

  async size(): Promise<number> {
    return this.#size;
  }

  async close(): Promise<void> {}
}
