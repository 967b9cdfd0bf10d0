import type { CreateOptions, Disk, DiskFile, DiskLock, FileInfo, OpenMode } from "@vivarium/core/runtime";

/**
 * The disk for one run of a server. After a kill, operations never complete, files are closed and locks are released.
 * The kill waits for operations in flight, so that they cannot affect the next run.
 */
export class KillableDisk implements Disk {
  readonly #disk: Disk;
  readonly #openResources = new Set<{ close(): Promise<void> }>();
  readonly #inFlight = new Set<Promise<unknown>>();
  #isKilled = false;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async kill(): Promise<void> {
    this.#isKilled = true;
    await Promise.allSettled([...this.#inFlight]);
    await Promise.allSettled([...this.#openResources].map((resource) => resource.close()));
    this.#openResources.clear();
  }

  #track<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isKilled) return new Promise(() => {});
    const outcome = work();
    this.#inFlight.add(outcome);
    return new Promise((resolve, reject) => {
      const settle = (action: () => void): void => {
        this.#inFlight.delete(outcome);
        if (!this.#isKilled) action();
      };
      outcome.then(
        (value) => settle(() => resolve(value)),
        (error: Error) => settle(() => reject(error)),
      );
    });
  }

  open(path: string, mode: OpenMode, options?: CreateOptions): Promise<DiskFile> {
    return this.#track(async () => {
      const file = await this.#disk.open(path, mode, options);
      this.#openResources.add(file);
      return {
        path,
        write: (bytes, position) => this.#track(() => file.write(bytes, position)),
        writeDurably: (bytes, position) => this.#track(() => file.writeDurably(bytes, position)),
        read: (target, position) => this.#track(() => file.read(target, position)),
        datasync: () => this.#track(() => file.datasync()),
        truncate: (size) => this.#track(() => file.truncate(size)),
        size: () => this.#track(() => file.size()),
        close: () => this.#close(file),
      };
    });
  }

  #close(file: DiskFile): Promise<void> {
    this.#openResources.delete(file);
    return this.#track(() => file.close());
  }

  lock(directory: string, holder: string): Promise<DiskLock> {
    return this.#track(async () => {
      const lock = await this.#disk.lock(directory, holder);
      const lockResource = { close: () => lock.release() };
      this.#openResources.add(lockResource);
      return {
        release: () => {
          this.#openResources.delete(lockResource);
          return this.#track(() => lock.release());
        },
      };
    });
  }

  readDirectory(path: string): Promise<string[]> {
    return this.#track(() => this.#disk.readDirectory(path));
  }

  stat(path: string): Promise<FileInfo | null> {
    return this.#track(() => this.#disk.stat(path));
  }

  freeBytes(directory: string): Promise<number> {
    return this.#track(() => this.#disk.freeBytes(directory));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#track(() => this.#disk.rename(from, to));
  }

  link(from: string, to: string): Promise<void> {
    return this.#track(() => this.#disk.link(from, to));
  }

  unlink(path: string): Promise<void> {
    return this.#track(() => this.#disk.unlink(path));
  }

  makeDirectory(path: string): Promise<void> {
    return this.#track(() => this.#disk.makeDirectory(path));
  }

  removeDirectory(path: string): Promise<void> {
    return this.#track(() => this.#disk.removeDirectory(path));
  }

  syncDirectory(path: string): Promise<void> {
    return this.#track(() => this.#disk.syncDirectory(path));
  }
}
