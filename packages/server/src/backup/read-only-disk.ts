import { unreachable } from "@vivarium/core/base";
import type { Disk, DiskFile, DiskLock, FileInfo } from "@vivarium/core/runtime";

const refuse = () => unreachable("these files are read-only");

export abstract class ReadOnlyFile implements DiskFile {
  abstract readonly path: string;
  abstract read(target: Uint8Array, position: number): Promise<number>;
  abstract size(): Promise<number>;
  abstract close(): Promise<void>;

  readonly write = async (): Promise<void> => refuse();
  readonly writeDurably = async (): Promise<void> => refuse();
  readonly datasync = async (): Promise<void> => refuse();
  readonly truncate = async (): Promise<void> => refuse();
}

/** A view of the first bytes of a file. */
export class FilePrefix extends ReadOnlyFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #bytes: number;

  constructor(file: DiskFile, bytes = Number.POSITIVE_INFINITY) {
    super();
    this.path = file.path;
    this.#file = file;
    this.#bytes = bytes;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    const left = Math.max(0, this.#bytes - position);
    return left === 0 ? 0 : this.#file.read(target.subarray(0, left), position);
  }

  async size(): Promise<number> {
    return Math.min(this.#bytes, await this.#file.size());
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/**
 * A base class that lets the storage readers read backups and remote files as a `Disk`. Any attempt to write is a bug,
 * and throws.
 */
export abstract class ReadOnlyDisk implements Disk {
  abstract open(path: string): Promise<DiskFile>;
  abstract readDirectory(path: string): Promise<string[]>;

  readonly stat = async (): Promise<FileInfo | null> => refuse();
  readonly freeBytes = async (): Promise<number> => 0;
  readonly rename = async (): Promise<void> => refuse();
  readonly link = async (): Promise<void> => refuse();
  readonly unlink = async (): Promise<void> => refuse();
  readonly makeDirectory = async (): Promise<void> => refuse();
  readonly removeDirectory = async (): Promise<void> => refuse();
  readonly syncDirectory = async (): Promise<void> => refuse();
  readonly lock = async (): Promise<DiskLock> => refuse();
}
