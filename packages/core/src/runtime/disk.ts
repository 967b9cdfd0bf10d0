import { ExpectedError } from "../base/index.ts";

/** How {@link Disk.open} opens a file. */
export const OpenMode = {
  /** An existing file, for reading. */
  read: "read",
  /** A new, empty file for reading and writing. An existing file is truncated. */
  create: "create",
  /** An existing file, for reading and writing. */
  update: "update",
} as const;
export type OpenMode = (typeof OpenMode)[keyof typeof OpenMode];

export interface DiskFile {
  readonly path: string;
  /** Writes all of `bytes` at `position`. The caller must not modify them until the promise settles. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Like `write`, but also makes these bytes durable, in a single system call where the platform supports it. */
  writeDurably(bytes: Uint8Array, position: number): Promise<void>;
  /**
   * Fills `target` from `position`. Returns the number of bytes read, which is less than requested only at the end of
   * the file.
   */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Makes everything written to this file so far survive a power failure. */
  datasync(): Promise<void>;
  /** Sets the file's size, either shortening it or extending it with sparse zeros. */
  truncate(size: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface FileInfo {
  kind: "file" | "directory";
  sizeBytes: number;
  /** The time of the last modification, in milliseconds since 1970. */
  modifiedMs: number;
}

export interface DiskLock {
  /** A message for the operator, set if the lock is weaker than it should be. */
  readonly warning?: string;
  /** Writes the description of the holder again. `lock` leaves it out if the disk is full, and so does this. */
  recordHolder?(): Promise<void>;
  release(): Promise<void>;
}

/** The permissions of a new file. Without either field it gets `FileMode.file`. */
export interface CreateOptions {
  /** The path of a file whose mode, owner and group the new file copies, if that file exists. */
  readonly like?: string;
  /** If true, only the owner has access, whatever the mode of `like` is. */
  readonly isSecret?: boolean;
}

/**
 * The file system interface used by storage. Written data is durable only after `datasync` on its file has returned. A
 * created, renamed or removed name is durable only after `syncDirectory` on its directory has returned.
 *
 * Errors carry Node.js's `code`, such as ENOENT, ENOSPC or EIO. Paths are absolute or relative to the working
 * directory.
 */
export interface Disk {
  /**
   * Opens or creates a file.
   *
   * @param options only for `OpenMode.create`. If given, an existing entry at `path` is removed instead of truncated,
   *   so that the new file cannot inherit the permissions of a leftover file or a symbolic link's target.
   */
  open(path: string, mode: OpenMode, options?: CreateOptions): Promise<DiskFile>;
  /** Lists the names in a directory, in no particular order. */
  readDirectory(path: string): Promise<string[]>;
  /** Returns null if `path` does not exist. */
  stat(path: string): Promise<FileInfo | null>;
  /** The space that this process can still use on the file system of `directory`; infinite if it is unknown. */
  freeBytes(directory: string): Promise<number>;
  /** Renames a file or a directory, replacing `to` if it is a file or an empty directory. */
  rename(from: string, to: string): Promise<void>;
  /** Creates `to` as a hard link to the file `from`. Fails with EEXIST if `to` exists. */
  link(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Creates a directory and any missing parents. Does nothing if it exists. */
  makeDirectory(path: string): Promise<void>;
  /** Removes an empty directory. */
  removeDirectory(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /**
   * Locks a directory for this process. The operating system releases the lock when the process exits or is killed.
   *
   * @param holder a description shown to other processes that try to lock it, such as "vivarium server, port 2181"
   * @throws DirectoryLockedError if any process, including this one, already holds the lock
   */
  lock(directory: string, holder: string): Promise<DiskLock>;
}

export class DirectoryLockedError extends ExpectedError {
  override readonly name = "DirectoryLockedError";
  readonly directory: string;
  /** The lock's holder, if known, such as "process 4711: vivarium server, port 2181". */
  readonly holder: string;

  constructor(directory: string, holder: string) {
    super(
      `${directory} is in use by ${holder}. Only one process may use a data directory at a time: stop that process, or use another directory.`,
    );
    this.directory = directory;
    this.holder = holder;
  }
}

/** Whether an error, or one of its causes, says that a disk is full or that the user's quota is used up. */
export function isDiskFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as { code?: unknown };
  return code === "ENOSPC" || code === "EDQUOT" || isDiskFull(error.cause);
}
