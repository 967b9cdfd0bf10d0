import type { MemoryFile } from "./memory-file.ts";
import type { Random } from "./random.ts";

/** A directory of a MemoryDisk. It tracks unsynced changes to its names, which a power failure may undo. */
export class MemoryDirectory {
  readonly #entries = new Map<string, MemoryFile>();
  /** For each name changed since the last sync, the file that it referred to then, or null if it did not exist. */
  readonly #syncedEntries = new Map<string, MemoryFile | null>();

  get(name: string): MemoryFile | undefined {
    return this.#entries.get(name);
  }

  names(): IterableIterator<string> {
    return this.#entries.keys();
  }

  files(): IterableIterator<MemoryFile> {
    return this.#entries.values();
  }

  set(name: string, file: MemoryFile): void {
    this.#saveSyncedEntry(name);
    this.#entries.set(name, file);
  }

  /** Returns false if the name did not exist. */
  delete(name: string): boolean {
    this.#saveSyncedEntry(name);
    return this.#entries.delete(name);
  }

  #saveSyncedEntry(name: string): void {
    if (!this.#syncedEntries.has(name)) this.#syncedEntries.set(name, this.#entries.get(name) ?? null);
  }

  sync(): void {
    this.#syncedEntries.clear();
  }

  /** Makes one name durable, and leaves the others as they are. */
  syncName(name: string): void {
    this.#syncedEntries.delete(name);
  }

  /** Simulates a power failure: each unsynced change is independently kept or undone at random. */
  crash(random: Random): void {
    for (const [name, file] of this.#syncedEntries) {
      if (random.int(2) === 0) continue;
      if (file === null) this.#entries.delete(name);
      else this.#entries.set(name, file);
    }
    this.#syncedEntries.clear();
  }
}
