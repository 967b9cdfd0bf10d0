import { appendFileSync, existsSync, mkdirSync, renameSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { FileMode } from "../file-modes.ts";
import { type LogRotation, needsRotation, rotationRenames } from "./log-rotation.ts";

export interface LogFileOptions extends LogRotation {
  /** Receives the lines that cannot be written to the file. */
  fallback(line: string): void;
}

/**
 * Opens a log file that is rotated by size; see {@link LogRotation}.
 *
 * Lines are written synchronously, because the last lines before a crash matter most. The file is reopened for each
 * line, so logrotate or an operator may move, truncate or delete it at any time.
 *
 * @returns a function that writes one line and never throws
 * @throws the file system error if the file cannot be written now
 */
export function openLogFile(options: LogFileOptions): (line: string) => void {
  const { path } = options;
  mkdirSync(dirname(path), { recursive: true, mode: FileMode.directory });
  appendFileSync(path, "", { mode: FileMode.file });
  return (line) => {
    try {
      const sizeBytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
      if (needsRotation(options, sizeBytes, Buffer.byteLength(line))) {
        for (const { from, to } of rotationRenames(options)) if (existsSync(from)) renameSync(from, to);
      }
      appendFileSync(path, line, { mode: FileMode.file });
    } catch {
      options.fallback(line);
    }
  };
}
