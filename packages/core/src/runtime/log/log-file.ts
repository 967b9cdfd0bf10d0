import { appendFileSync, existsSync, mkdirSync, renameSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { FileMode } from "../file-modes.ts";

export interface LogFileOptions {
  readonly path: string;
  readonly maxBytes: number;
  /** The number of rotated files to keep in addition to the current one. At least 1. */
  readonly maxFiles: number;
  /** Receives the lines that cannot be written to the file. */
  otherwise(line: string): void;
}

/**
 * Opens a log file that is rotated by size: `vivarium.log` becomes `vivarium.log.1`, which becomes `vivarium.log.2`,
 * and so on.
 *
 * Lines are written synchronously, because the last lines before a crash matter most. The file is reopened for each
 * line, so logrotate or an operator may move, truncate or delete it at any time.
 *
 * @returns a function that writes one line and never throws
 * @throws the file system error if the file cannot be written now
 */
export function openLogFile({ path, maxBytes, maxFiles, otherwise }: LogFileOptions): (line: string) => void {
  mkdirSync(dirname(path), { recursive: true, mode: FileMode.directory });
  appendFileSync(path, "", { mode: FileMode.file });
  return (line) => {
    try {
      const sizeBytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
      if (sizeBytes > 0 && sizeBytes + Buffer.byteLength(line) > maxBytes) putAside(path, maxFiles);
      appendFileSync(path, line, { mode: FileMode.file });
    } catch {
      otherwise(line);
    }
  };
}

function putAside(path: string, maxFiles: number): void {
  for (let number = maxFiles - 1; number > 0; number--) {
    if (existsSync(`${path}.${number}`)) renameSync(`${path}.${number}`, `${path}.${number + 1}`);
  }
  renameSync(path, `${path}.1`);
}
