import fs from "node:fs";
import { link, mkdir, readdir, rmdir, stat, statfs, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import type { CreateOptions, Disk, DiskFile, DiskLock, FileInfo, OpenMode } from "./disk.ts";
import { createExclusively, FileMode, ignoreMissing } from "./file-modes.ts";
import { lockDirectory } from "./node-directory-lock.ts";
import { renameWithRetry } from "./node-rename.ts";

const FLAGS: Record<OpenMode, string> = { read: "r", create: "w+", update: "r+" };

/** A Disk backed by node:fs. Every call runs in the thread pool, so a slow disk never blocks the event loop. */
export class NodeDisk implements Disk {
  readonly #platform: NodeJS.Platform;
  readonly #hasDurableWrites: boolean;

  /** @param options.platform decides how to flush, rename and lock. Default: the platform of this process. */
  constructor({ platform = process.platform }: { platform?: NodeJS.Platform } = {}) {
    this.#platform = platform;
    // On macOS, O_DSYNC leaves the data in the drive's cache. Node's fdatasync uses F_FULLFSYNC there, which flushes it.
    this.#hasDurableWrites = platform !== "darwin" && fs.constants.O_DSYNC !== undefined;
  }

  async open(path: string, mode: OpenMode, options?: CreateOptions): Promise<DiskFile> {
    if (mode === "create" && options !== undefined) {
      await unlink(path).catch(ignoreMissing);
      return new NodeFile(path, await createExclusively(path, options), this.#hasDurableWrites);
    }
    return new Promise((resolve, reject) => {
      const onOpen = (error: Error | null, fd: number): void =>
        error === null ? resolve(new NodeFile(path, fd, this.#hasDurableWrites)) : reject(error);
      fs.open(path, FLAGS[mode], FileMode.file, onOpen);
    });
  }

  readDirectory(path: string): Promise<string[]> {
    return readdir(path);
  }

  async freeBytes(directory: string): Promise<number> {
    const space = await statfs(directory).catch(() => null);
    // Some network and FUSE file systems report a size of zero.
    return space === null || space.blocks === 0 ? Number.POSITIVE_INFINITY : space.bavail * space.bsize;
  }

  async stat(path: string): Promise<FileInfo | null> {
    try {
      const stats = await stat(path);
      return {
        kind: stats.isDirectory() ? "directory" : "file",
        sizeBytes: stats.size,
        modifiedMs: Math.floor(stats.mtimeMs),
      };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
      throw error;
    }
  }

  rename(from: string, to: string): Promise<void> {
    return renameWithRetry(from, to, { platform: this.#platform });
  }

  link(from: string, to: string): Promise<void> {
    return link(from, to);
  }

  unlink(path: string): Promise<void> {
    return unlink(path);
  }

  async makeDirectory(path: string): Promise<void> {
    // Create one level at a time. Node's recursive mkdir loops forever where directories cannot be created, as under
    // /proc.
    try {
      await mkdir(path, FileMode.directory);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EEXIST" && (await this.stat(path))?.kind === "directory") return;
      const parent = dirname(path);
      if (code !== "ENOENT" || parent === path || (await this.stat(parent)) !== null) throw error;
      await this.makeDirectory(parent);
      await mkdir(path, FileMode.directory);
    }
  }

  removeDirectory(path: string): Promise<void> {
    return rmdir(path);
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows makes directory changes durable by itself, and cannot open a directory to sync it.
    if (this.#platform === "win32") return;
    // Use a raw descriptor. Yarn Plug'n'Play replaces FileHandle with a class that cannot sync.
    const fd = await promisify(fs.open)(path, "r");
    try {
      await promisify(fs.fsync)(fd);
    } catch (error) {
      // Some file systems, such as VirtualBox shares and older SMB mounts, cannot sync a directory.
      if ((error as NodeJS.ErrnoException).code !== "EINVAL") throw error;
    } finally {
      await promisify(fs.close)(fd);
    }
  }

  lock(directory: string, holder: string): Promise<DiskLock> {
    return lockDirectory(directory, holder, undefined, this.#platform);
  }
}

interface PendingWrite {
  readonly fd: number;
  readonly bytes: Uint8Array;
  readonly position: number;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * An open file of a NodeDisk. It uses raw file descriptors, because the transaction log calls write and datasync
 * thousands of times per second and FileHandle is slower.
 */
class NodeFile implements DiskFile {
  readonly path: string;
  readonly #fd: number;
  /** A second descriptor, opened with O_DSYNC, so that a durable write takes one system call instead of two. */
  #durableFd: number | null = null;

  /** Whether a write with O_DSYNC survives a power failure. */
  readonly #hasDurableWrites: boolean;

  constructor(path: string, fd: number, hasDurableWrites: boolean) {
    this.#hasDurableWrites = hasDurableWrites;
    this.path = path;
    this.#fd = fd;
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return this.#writeTo(this.#fd, bytes, position);
  }

  async writeDurably(bytes: Uint8Array, position: number): Promise<void> {
    const { O_DSYNC, O_WRONLY } = fs.constants;
    if (!this.#hasDurableWrites) {
      await this.write(bytes, position);
      return this.datasync();
    }
    this.#durableFd ??= await this.#open(O_WRONLY | O_DSYNC);
    return this.#writeTo(this.#durableFd, bytes, position);
  }

  #open(flags: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.open(this.path, flags, (error, fd) => (error === null ? resolve(fd) : reject(error)));
    });
  }

  #writeTo(fd: number, bytes: Uint8Array, position: number): Promise<void> {
    return new Promise((resolve, reject) => this.#writeFrom({ fd, bytes, position, resolve, reject }, 0));
  }

  /** Writes the bytes from offset `from`, and continues after a partial write. */
  #writeFrom(work: PendingWrite, from: number): void {
    const { fd, bytes, position, resolve, reject } = work;
    const remainingBytes = bytes.length - from;
    fs.write(fd, bytes, from, remainingBytes, position + from, (error, written) => {
      if (error !== null) reject(error);
      else if (written === remainingBytes) resolve();
      else this.#writeFrom(work, from + written);
    });
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let filled = 0;
    while (filled < target.length) {
      const count = await this.#readOnce(target, filled, position + filled);
      if (count === 0) break;
      filled += count;
    }
    return filled;
  }

  #readOnce(target: Uint8Array, from: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.#fd, target, from, target.length - from, position, (error, count) =>
        error === null ? resolve(count) : reject(error),
      );
    });
  }

  datasync(): Promise<void> {
    return this.#promisify((callback) => fs.fdatasync(this.#fd, callback));
  }

  truncate(size: number): Promise<void> {
    return this.#promisify((callback) => fs.ftruncate(this.#fd, size, callback));
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.fstat(this.#fd, (error, stats) => (error === null ? resolve(stats.size) : reject(error)));
    });
  }

  async close(): Promise<void> {
    const durableFd = this.#durableFd;
    if (durableFd !== null) await this.#promisify((callback) => fs.close(durableFd, callback));
    return this.#promisify((callback) => fs.close(this.#fd, callback));
  }

  #promisify(call: (callback: (error: Error | null) => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      call((error) => (error === null || error === undefined ? resolve() : reject(error)));
    });
  }
}
