import { isProgrammingError } from "@vivarium/core/base";
import type { Clock, Disk, DiskFile, Logger, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import { ListeningClock } from "../sessions/index.ts";
import type { Storage } from "../storage/index.ts";
import { supervised } from "./supervised-environment.ts";

/** A disk is stalled while an operation has been pending for this time, or for syncLimit ticks if that is shorter. */
const DISK_STALL_MS = 2000;
/** A disk is slow while an operation has been pending for this time. The client's `viewEnsemble` relies on both times. */
const DISK_SLOW_MS = 250;
/** The number of checks before an operation counts as a stall. A check that is an interval late shows a pause. */
const CHECKS_PER_STALL = 8;

export interface DiskMonitorOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called for an internal error of the monitor, which must not become the result of a disk operation. */
  readonly onFault: (error: Error) => void;
}

interface Operation {
  readonly path: string;
  readonly startMs: number;
}

/**
 * Detects a stalled disk by timing the server's own disk operations. It does no I/O itself, so a disk that hangs while
 * the server is idle is found at the next write. `/readyz`, `srvr` and the election notifications report its result.
 *
 * The disk is not to blame for a pause of this process, so most of that time does not count.
 */
export class DiskMonitor {
  /** The time after which a pending operation counts as a stall. */
  readonly limitMs: number;
  readonly #clock: Clock;
  /** Runs only while operations are pending and the event loop turns. All times in this class are its times. */
  readonly #running: ListeningClock;
  readonly #logger: Logger;
  /** The pending operations, oldest first. */
  readonly #pending = new Set<Operation>();
  readonly #stallListeners = new Set<() => void>();
  readonly #onFault: DiskMonitorOptions["onFault"];
  #timer: Timer | null = null;
  /** When the first operation of the current stall began; null if the disk is not stalled. */
  #stalledSinceMs: number | null = null;

  constructor({ config, clock, logger, onFault }: DiskMonitorOptions) {
    const { isDistributed, syncLimit, tickTimeMs } = config;
    this.limitMs = isDistributed && syncLimit ? Math.min(DISK_STALL_MS, syncLimit * tickTimeMs) : DISK_STALL_MS;
    this.#clock = clock;
    this.#running = new ListeningClock({ maxGapMs: (2 * this.limitMs) / CHECKS_PER_STALL, nowMs: clock.monotonicMs() });
    this.#logger = logger;
    this.#onFault = onFault;
  }

  /** A total whose growth during a disk operation is the time for which this process has paused. It also grows while idle. */
  get pausedMs(): number {
    return this.#running.stalledMs(this.#clock.monotonicMs());
  }

  get #nowMs(): number {
    return this.#running.at(this.#clock.monotonicMs());
  }

  get isStalled(): boolean {
    return this.#stalledSinceMs !== null;
  }

  /** Describes the stall without naming a path, because any client may read it. Undefined if there is no stall. */
  get stall(): string | undefined {
    return this.isStalled ? this.#longestWaitText : undefined;
  }

  /** Describes an operation that is late and may become a stall, or already is one. Undefined if there is none. */
  get delay(): string | undefined {
    return this.#longestWaitMs >= DISK_SLOW_MS ? this.#longestWaitText : undefined;
  }

  get #longestWaitText(): string {
    return `a disk operation has been pending for ${Math.round(this.#longestWaitMs / 100) / 10} s`;
  }

  /** Returns a disk whose operations are timed. Locking is not, because it may start another process. */
  monitored(disk: Disk): Disk {
    return {
      open: (path, mode, options) =>
        this.track(path, disk.open(path, mode, options)).then((file) => this.#monitoredFile(file)),
      readDirectory: (path) => this.track(path, disk.readDirectory(path)),
      stat: (path) => this.track(path, disk.stat(path)),
      freeBytes: (path) => this.track(path, disk.freeBytes(path)),
      link: (from, to) => this.track(from, disk.link(from, to)),
      rename: (from, to) => this.track(from, disk.rename(from, to)),
      unlink: (path) => this.track(path, disk.unlink(path)),
      makeDirectory: (path) => this.track(path, disk.makeDirectory(path)),
      removeDirectory: (path) => this.track(path, disk.removeDirectory(path)),
      syncDirectory: (path) => this.track(path, disk.syncDirectory(path)),
      lock: (directory, holder) => disk.lock(directory, holder),
    };
  }

  #monitoredFile(file: DiskFile): DiskFile {
    const { path } = file;
    return {
      path,
      write: (bytes, position) => this.track(path, file.write(bytes, position)),
      writeDurably: (bytes, position) => this.track(path, file.writeDurably(bytes, position)),
      read: (target, position) => this.track(path, file.read(target, position)),
      datasync: () => this.track(path, file.datasync()),
      truncate: (size) => this.track(path, file.truncate(size)),
      size: () => this.track(path, file.size()),
      close: () => this.track(path, file.close()),
    };
  }

  /** Times an operation on `path` that has just begun, and returns `work` itself. */
  track<T>(path: string, work: Promise<T>): Promise<T> {
    try {
      if (this.#timer === null) this.#running.heartbeat(this.#clock.monotonicMs());
      const operation = { path, startMs: this.#nowMs };
      const end = supervised(() => this.#end(operation), this.#onFault);
      this.#pending.add(operation);
      work.then(end, end);
      this.#schedule();
    } catch (error) {
      this.#onFault(error as Error);
    }
    return work;
  }

  /**
   * Returns a function that measures the data directories, and returns its previous result if the disk stalls or fails.
   * Concurrent callers share one measurement, because each blocked operation occupies a thread of libuv's small pool.
   *
   * @param storage returns undefined until the storage is open
   */
  directorySizes(storage: () => Storage | undefined): Storage["sizes"] {
    let previous = { dataDirBytes: 0, dataLogDirBytes: 0 };
    let running: Promise<typeof previous> | null = null;
    const measure = async (): Promise<typeof previous> => {
      try {
        previous = (await storage()?.sizes()) ?? previous;
      } catch (error) {
        // As in Apache ZooKeeper, a directory that cannot be listed does not fail `conf` or `dirs`.
        if (isProgrammingError(error)) throw error;
      }
      return previous;
    };
    return () => {
      if (this.isStalled) return Promise.resolve(previous);
      running ??= new Promise((resolve, reject) => {
        const onStall = (): void => resolve(previous);
        this.#stallListeners.add(onStall);
        measure()
          .finally(() => {
            this.#stallListeners.delete(onStall);
            running = null;
          })
          .then(resolve, reject);
      });
      return running;
    };
  }

  get #oldest(): Operation | undefined {
    return this.#pending.values().next().value;
  }

  get #longestWaitMs(): number {
    const oldest = this.#oldest;
    return oldest === undefined ? 0 : this.#nowMs - oldest.startMs;
  }

  #schedule(): void {
    if (this.#timer !== null || this.#pending.size === 0) return;
    // Deferred, so that operations that completed while this process was paused are handled first. The time after the
    // timer fires does not count, because a long step can run just before the check.
    const check = (): void => {
      this.#running.heartbeat(this.#clock.monotonicMs());
      const firedMs = this.#nowMs;
      this.#clock.defer(() => this.#check(firedMs));
    };
    const untilStallMs = this.isStalled ? this.limitMs : Math.max(1, this.limitMs - this.#longestWaitMs);
    const delayMs = Math.min(untilStallMs, this.limitMs / CHECKS_PER_STALL);
    this.#timer = this.#clock.setTimer(delayMs, check, { background: true });
  }

  #check(firedMs: number): void {
    this.#timer = null;
    const oldest = this.#oldest;
    if (oldest !== undefined && !this.isStalled && firedMs - oldest.startMs >= this.limitMs) this.#beginStall(oldest);
    this.#schedule();
  }

  #beginStall(oldest: Operation): void {
    this.#stalledSinceMs = oldest.startMs;
    this.#logger.warn("the disk is stalled: an operation has not completed; check the volume and the kernel log", {
      path: oldest.path,
      waitedMs: Math.round(this.#longestWaitMs),
    });
    for (const listener of this.#stallListeners) listener();
  }

  #end(operation: Operation): void {
    this.#pending.delete(operation);
    if (this.#stalledSinceMs === null || this.#longestWaitMs >= this.limitMs) return;
    this.#logger.info("the disk responds again", {
      stalledMs: this.#nowMs - this.#stalledSinceMs,
    });
    this.#stalledSinceMs = null;
  }
}
