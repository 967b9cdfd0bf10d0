import type { Random } from "./random.ts";

const SECTOR_BYTES = 512;

/** A sync in progress: the previous content of its sectors, and the file size that it makes durable. */
export interface PendingSync {
  readonly before: Map<number, Uint8Array>;
  readonly size: number;
}

/**
 * A file of a MemoryDisk. It keeps the previous content of every sector written since the last sync, and a crash
 * restores some of those sectors.
 */
export class MemoryFile {
  #bytes = new Uint8Array(0);
  #size = 0;
  #durableSize = 0;
  /** The last synced content of each unsynced sector. */
  #previousSectors = new Map<number, Uint8Array>();
  /** The syncs in progress, oldest first. */
  readonly #syncs = new Set<PendingSync>();
  /**
   * The previous content of sectors whose sync failed. The operating system has dropped those writes, so a later sync
   * does not persist them unless they are written again.
   */
  readonly #failedSectors = new Map<number, Uint8Array>();
  modifiedMs = 0;

  get size(): number {
    return this.#size;
  }

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    this.#savePreviousSectors(Math.min(position, this.#size), end);
    this.#ensureCapacity(end);
    this.#bytes.set(bytes, position);
    this.#size = Math.max(this.#size, end);
  }

  read(target: Uint8Array, position: number): number {
    const source = this.#bytes.subarray(Math.min(position, this.#size), Math.min(position + target.length, this.#size));
    target.set(source);
    return source.length;
  }

  truncate(size: number): void {
    if (size < this.#size) {
      this.#savePreviousSectors(size, this.#size);
      this.#bytes.fill(0, size, this.#size);
    }
    this.#ensureCapacity(size);
    this.#size = size;
  }

  /** Replaces the whole content durably. */
  replace(content: Uint8Array): void {
    this.#bytes.fill(0);
    this.#ensureCapacity(content.length);
    this.#bytes.set(content);
    this.#markDurable(content.length);
  }

  beginSync(): PendingSync {
    const sync = { before: this.#previousSectors, size: this.#size };
    this.#syncs.add(sync);
    this.#previousSectors = new Map();
    return sync;
  }

  endSync(sync: PendingSync): void {
    if (!this.#syncs.has(sync)) return;
    // A sync also covers all syncs that started before it, even abandoned ones.
    for (const earlier of this.#syncs) {
      this.#syncs.delete(earlier);
      for (const sector of earlier.before.keys()) this.#failedSectors.delete(sector);
      if (earlier === sync) break;
    }
    this.#durableSize = sync.size;
  }

  failSync(sync: PendingSync): void {
    this.#syncs.delete(sync);
    for (const [sector, content] of sync.before) this.#failedSectors.set(sector, content);
  }

  /**
   * Simulates a power failure. At random, unsynced sectors are all kept, all lost, or kept and lost individually. An
   * unsynced size change may be lost too.
   */
  crash(random: Random): void {
    const size = this.#size === this.#durableSize ? this.#size : this.#sizeAfterCrash(random);
    const syncing = [...this.#syncs].reverse().map((sync) => sync.before);
    const lossMode = random.int(3);
    for (const lost of [this.#previousSectors, ...syncing, this.#failedSectors]) {
      for (const [sector, content] of lost) {
        const isLost = lossMode === 0 || (lossMode === 1 && random.int(2) === 0);
        if (isLost) this.#bytes.set(content, sector * SECTOR_BYTES);
      }
    }
    this.#ensureCapacity(size);
    this.#bytes.fill(0, size);
    this.#markDurable(size);
  }

  #markDurable(size: number): void {
    this.#size = size;
    this.#durableSize = size;
    this.#previousSectors = new Map();
    this.#syncs.clear();
    this.#failedSectors.clear();
  }

  #sizeAfterCrash(random: Random): number {
    const choice = random.int(3);
    if (choice === 0) return this.#durableSize;
    if (choice === 1) return this.#size;
    const minSize = Math.min(this.#size, this.#durableSize);
    return minSize + random.int(Math.abs(this.#size - this.#durableSize) + 1);
  }

  #savePreviousSectors(from: number, to: number): void {
    this.#ensureCapacity(to);
    for (let sector = Math.floor(from / SECTOR_BYTES); sector * SECTOR_BYTES < to; sector++) {
      if (this.#previousSectors.has(sector)) continue;
      this.#previousSectors.set(
        sector,
        Buffer.from(this.#bytes.subarray(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES)),
      );
    }
  }

  /** Grows the buffer to hold `size` bytes, rounded up to a full sector. New space is zeroed. */
  #ensureCapacity(size: number): void {
    const needed = Math.ceil(size / SECTOR_BYTES) * SECTOR_BYTES;
    if (needed <= this.#bytes.length) return;
    const newBuffer = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    newBuffer.set(this.#bytes);
    this.#bytes = newBuffer;
  }
}
