/**
 * A file for log lines, put aside when it has grown: `vivarium.log` becomes `vivarium.log.1`, that `vivarium.log.2`, and so on.
 * Unlike the audit log's, each line is written before the caller goes on, for the last ones of a process are those that count.
 * The file is opened for each, so logrotate or a person may move, cut or delete it at any time.
 */
import { appendFileSync, existsSync, mkdirSync, renameSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { FileMode } from "../file-modes.ts";

export interface LogFileOptions {
  readonly path: string;
  readonly maxBytes: number;
  /** How many are kept beside the one that is written; 1 or more. */
  readonly maxFiles: number;
  /** Gets the lines that the disk does not take. */
  otherwise(line: string): void;
}

/** @returns what writes a line, and never throws. @throws the error of the disk when it cannot be written now */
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
