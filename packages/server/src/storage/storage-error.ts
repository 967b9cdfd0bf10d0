import { ExpectedError, isProgrammingError } from "@vivarium/core/base";

/**
 * A disk operation failed or a file is invalid. The server stops on this error, because its in-memory state may no
 * longer match the disk. The message names the file, the problem and the remedy.
 */
export class StorageError extends ExpectedError {
  override readonly name = "StorageError";
  readonly file: string;

  constructor(file: string, problem: string, advice: string, cause?: unknown) {
    super(`${file}: ${problem}. ${advice}`, cause === undefined ? undefined : { cause });
    this.file = file;
  }
}

const ADVICE_BY_CODE: Record<string, string> = {
  ENOSPC: "Free some space on this disk, then start the server again",
  EFBIG: "Raise the file size limit (ulimit -f) of the server's user, then start the server again",
  EDQUOT: "Raise the disk quota of the server's user, then start the server again",
  EIO: "The disk reports a hardware error: check it (dmesg, smartctl), and restore from another server if it is failing",
  EACCES: "Give the server's user permission to read and write this path",
  EPERM: "Give the server's user permission to read and write this path",
  EROFS: "This file system is mounted read-only: mount it for writing, or set dataDir and dataLogDir elsewhere",
  EMFILE: "Raise the limit of open files (ulimit -n)",
  ENFILE: "Raise the system's limit of open files",
  ENOENT: "Check that its directory exists, and that no other process moves or deletes the files of a running server",
};

/**
 * Wraps an operating system error in a StorageError with advice for the operator. Programming errors are returned
 * unchanged. So are errors that have their own advice, such as those of a backup that is read through a `Disk`.
 */
export function storageErrorFrom(error: unknown, file: string, operation: string): Error {
  const { code = "", message } = error as Error & { code?: string };
  if (error instanceof ExpectedError || isProgrammingError(error)) return error as Error;
  const advice = ADVICE_BY_CODE[code] ?? "Check this path and its disk, then start the server again";
  return new StorageError(file, `${operation} failed: ${message}`, `${advice}.`.replace(/\.\.$/, "."), error);
}
