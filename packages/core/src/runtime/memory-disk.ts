import { basename, dirname, posix, resolve, sep } from "node:path";
import type { Clock } from "./clock.ts";
import { DirectoryLockedError, type Disk, type DiskFile, type DiskLock, type FileInfo, OpenMode } from "./disk.ts";
import { MemoryDirectory } from "./memory-directory.ts";
import { MemoryFile } from "./memory-file.ts";
import type { Random } from "./random.ts";

export type DiskOperation =
  | "open"
  | "write"
  | "read"
  | "datasync"
  | "truncate"
  | "readDirectory"
  | "stat"
  | "rename"
  | "link"
  | "unlink"
  | "makeDirectory"
  | "removeDirectory"
  | "syncDirectory"
  | "lock";

export interface MemoryDiskOptions {
  clock: Clock;
  random: Random;
  /** A write fails with ENOSPC if the total size of all files would exceed this. Default: no limit. */
  capacityBytes?: number;
}

/** Converts a Windows path such as `C:\data\log.1` to `/data/log.1`. */
const toPosix = (path: string): string => (sep === "/" ? path : path.replace(/^\w:/, "").replaceAll(sep, "/"));

const absolute = (path: string): string => toPosix(resolve(path));

/**
 * An in-memory disk that can lose data as a real one does. `crash` simulates a power failure: each unsynced sector and
 * name is kept or lost at random, and pending operations never complete. It can also inject faults: a full disk,
 * failing operations and slow syncs.
 *
 * It has no drives. On Windows too, `fault` and `contents` report paths such as `/data/log.1`.
 */
export class MemoryDisk implements Disk {
  capacityBytes: number;
  /** How long a sync takes. */
  syncDelayMs = 0;
  /** How long a read of a file takes. */
  readDelayMs = 0;
  /** The additional time that a write takes, in milliseconds. */
  writeDelayMs = 0;
  /** Called before every operation. Return an error code such as "EIO" to fail it, or null to let it proceed. */
  fault: (operation: DiskOperation, path: string) => string | null = () => null;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #directories = new Map([["/", new MemoryDirectory()]]);
  readonly #locks = new Map<string, string>();
  /** Incremented by each kill or crash. Operations started in an earlier generation never complete. */
  #generation = 0;
  /** The operations that wait for `resume`; null unless the disk hangs. */
  #held: (() => void)[] | null = null;

  constructor(options: MemoryDiskOptions) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Simulates a power failure: the process is killed, and unsynced changes may be lost. */
  crash(): void {
    this.kill();
    const files = new Set<MemoryFile>();
    for (const directory of this.#directories.values()) {
      directory.crash(this.#random);
      for (const file of directory.files()) files.add(file);
    }
    for (const file of files) file.crash(this.#random);
  }

  /** Simulates killing the process while the machine keeps running. No written data is lost. */
  kill(): void {
    this.#generation++;
    this.#locks.clear();
  }

  /** Simulates a disk that stops responding: no operation completes until `resume`. */
  hang(): void {
    this.#held ??= [];
  }

  /** Ends `hang`, and completes the waiting operations in order. */
  resume(): void {
    for (const complete of this.#held ?? []) this.#clock.defer(complete);
    this.#held = null;
  }

  /** A copy of every file by its absolute path, as a read would return it now. Not subject to faults or delays. */
  contents(): Map<string, Uint8Array> {
    const contents = new Map<string, Uint8Array>();
    for (const [path, directory] of this.#directories) {
      for (const name of directory.names()) {
        const file = directory.get(name) as MemoryFile;
        const content = new Uint8Array(file.size);
        file.read(content, 0);
        contents.set(posix.join(path, name), content);
      }
    }
    return contents;
  }

  /**
   * Replaces the content of a file at once and durably, as a storage fault or another machine would. Open handles see the
   * change. Missing directories are created.
   * @param content null deletes the file
   */
  setContent(path: string, content: Uint8Array | null): void {
    this.#makeDirectory(dirname(path));
    const directory = this.#parent(path);
    if (content === null) {
      directory.delete(basename(path));
    } else {
      const file = directory.get(basename(path)) ?? new MemoryFile();
      file.replace(content);
      directory.set(basename(path), file);
    }
    directory.syncName(basename(path));
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.perform("open", path, () => {
      const directory = this.#parent(path);
      let file = directory.get(basename(path));
      if (mode === OpenMode.create) {
        if (file === undefined) {
          file = new MemoryFile();
          directory.set(basename(path), file);
        } else {
          file.truncate(0);
        }
      }
      if (file === undefined) throw failure("ENOENT", "open", path);
      return new MemoryHandle(this, path, file);
    });
  }

  readDirectory(path: string): Promise<string[]> {
    return this.perform("readDirectory", path, () => {
      const absolutePath = absolute(path);
      const subdirectories = [...this.#directories.keys()].filter(
        (other) => other !== absolutePath && dirname(other) === absolutePath,
      );
      return [...this.#directory(path).names(), ...subdirectories.map((other) => basename(other))];
    });
  }

  stat(path: string): Promise<FileInfo | null> {
    return this.perform("stat", path, () => {
      if (this.#directories.has(absolute(path))) return { kind: "directory", sizeBytes: 0, modifiedMs: 0 };
      const file = this.#directories.get(dirname(absolute(path)))?.get(basename(path));
      if (file === undefined) return null;
      return { kind: "file", sizeBytes: file.size, modifiedMs: file.modifiedMs };
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.perform("rename", from, () => {
      if (this.#directories.has(absolute(from))) return this.#renameDirectory(absolute(from), absolute(to));
      const file = this.#parent(from).get(basename(from));
      if (file === undefined) throw failure("ENOENT", "rename", from);
      this.#parent(to).set(basename(to), file);
      this.#parent(from).delete(basename(from));
    });
  }

  /** Like a new directory, the new name is durable immediately. */
  #renameDirectory(from: string, to: string): void {
    this.#parent(to);
    if (this.#directories.has(to) && !this.#isEmpty(to)) throw failure("ENOTEMPTY", "rename", to);
    for (const [path, directory] of [...this.#directories]) {
      if (!posix.join(path, "/").startsWith(posix.join(from, "/"))) continue;
      this.#directories.delete(path);
      this.#directories.set(to + path.slice(from.length), directory);
    }
  }

  #isEmpty(absolutePath: string): boolean {
    return (
      this.#directory(absolutePath).names().next().done === true &&
      ![...this.#directories.keys()].some((other) => other !== absolutePath && dirname(other) === absolutePath)
    );
  }

  link(from: string, to: string): Promise<void> {
    return this.perform("link", from, () => {
      const file = this.#parent(from).get(basename(from));
      if (file === undefined) throw failure("ENOENT", "link", from);
      if (this.#parent(to).get(basename(to)) !== undefined) throw failure("EEXIST", "link", to);
      this.#parent(to).set(basename(to), file);
    });
  }

  unlink(path: string): Promise<void> {
    return this.perform("unlink", path, () => {
      if (!this.#parent(path).delete(basename(path))) throw failure("ENOENT", "unlink", path);
    });
  }

  /** New directories are durable immediately, because this model does not simulate losing them. */
  makeDirectory(path: string): Promise<void> {
    return this.perform("makeDirectory", path, () => this.#makeDirectory(path));
  }

  #makeDirectory(path: string): void {
    for (
      let absolutePath = absolute(path);
      !this.#directories.has(absolutePath);
      absolutePath = dirname(absolutePath)
    ) {
      this.#directories.set(absolutePath, new MemoryDirectory());
    }
  }

  removeDirectory(path: string): Promise<void> {
    return this.perform("removeDirectory", path, () => {
      const absolutePath = absolute(path);
      if (!this.#isEmpty(absolutePath)) throw failure("ENOTEMPTY", "rmdir", path);
      this.#directories.delete(absolutePath);
    });
  }

  /** Not subject to faults or delays. */
  async freeBytes(): Promise<number> {
    return Math.max(this.capacityBytes - this.usedBytes, 0);
  }

  syncDirectory(path: string): Promise<void> {
    return this.perform("syncDirectory", path, () => {
      this.#directory(path).sync();
    });
  }

  lock(path: string, holder: string): Promise<DiskLock> {
    return this.perform("lock", path, () => {
      const absolutePath = absolute(path);
      this.#directory(absolutePath);
      const other = this.#locks.get(absolutePath);
      if (other !== undefined) throw new DirectoryLockedError(absolutePath, other);
      this.#locks.set(absolutePath, holder);
      return { release: async () => void this.#locks.delete(absolutePath) };
    });
  }

  #directory(path: string): MemoryDirectory {
    const directory = this.#directories.get(path) ?? this.#directories.get(absolute(path));
    if (directory === undefined) throw failure("ENOENT", "open", path);
    return directory;
  }

  #parent(path: string): MemoryDirectory {
    return this.#directory(dirname(path));
  }

  /**
   * Runs `action` asynchronously, unless a fault is injected. The promise never settles if the process is killed first.
   */
  perform<T>(
    operation: DiskOperation,
    path: string,
    action: () => T,
    delayMs = operation === "read" ? this.readDelayMs : operation === "write" ? this.writeDelayMs : 0,
  ): Promise<T> {
    const generation = this.#generation;
    return new Promise((resolvePromise, reject) => {
      const complete = (): void => {
        if (generation !== this.#generation) return;
        if (this.#held !== null) return void this.#held.push(complete);
        const code = this.fault(operation, toPosix(path));
        if (code !== null) return reject(failure(code, operation, path));
        try {
          resolvePromise(action());
        } catch (error) {
          reject(error);
        }
      };
      if (delayMs > 0) this.#clock.setTimer(delayMs, complete);
      else this.#clock.defer(complete);
    });
  }

  /**
   * Checks the disk's capacity before a write.
   *
   * @throws ENOSPC if `extra` more bytes do not fit.
   */
  ensureSpace(extra: number, path: string): void {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return;
    if (this.usedBytes + extra > this.capacityBytes) throw failure("ENOSPC", "write", path);
  }

  /** The total size of all files. Hard links count once. */
  get usedBytes(): number {
    const files = new Set([...this.#directories.values()].flatMap((directory) => [...directory.files()]));
    return [...files].reduce((used, { size }) => used + size, 0);
  }

  nowMs(): number {
    return this.#clock.wallMs();
  }
}

class MemoryHandle implements DiskFile {
  readonly path: string;
  readonly #disk: MemoryDisk;
  readonly #file: MemoryFile;

  constructor(disk: MemoryDisk, path: string, file: MemoryFile) {
    this.path = path;
    this.#disk = disk;
    this.#file = file;
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return this.#disk.perform("write", this.path, () => {
      this.#disk.ensureSpace(Math.max(0, position + bytes.length - this.#file.size), this.path);
      this.#file.write(bytes, position);
      this.#file.modifiedMs = this.#disk.nowMs();
    });
  }

  async writeDurably(bytes: Uint8Array, position: number): Promise<void> {
    await this.write(bytes, position);
    await this.datasync();
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#disk.perform("read", this.path, () => this.#file.read(target, position));
  }

  async datasync(): Promise<void> {
    const sync = this.#file.beginSync();
    try {
      await this.#disk.perform("datasync", this.path, () => this.#file.endSync(sync), this.#disk.syncDelayMs);
    } catch (error) {
      this.#file.failSync(sync);
      throw error;
    }
  }

  truncate(size: number): Promise<void> {
    return this.#disk.perform("truncate", this.path, () => this.#file.truncate(size));
  }

  size(): Promise<number> {
    return this.#disk.perform("stat", this.path, () => this.#file.size);
  }

  async close(): Promise<void> {}
}

function failure(code: string, operation: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${operation} '${path}'`), { code, path });
}
