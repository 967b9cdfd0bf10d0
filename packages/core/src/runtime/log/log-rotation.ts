/**
 * Size-based log rotation: `vivarium.log` becomes `vivarium.log.1`, which becomes `vivarium.log.2`, and so on.
 *
 * It does no I/O itself, because the server log is written synchronously and the audit log asynchronously.
 */
export interface LogRotation {
  /** The current file. */
  readonly path: string;
  /** The file is rotated before it would exceed this size. */
  readonly maxBytes: number;
  /** The number of rotated files to keep in addition to the current one. At least 1. */
  readonly maxFiles: number;
}

/** Whether a file of `sizeBytes` must be rotated before `addedBytes` are appended. An empty file is never rotated. */
export function needsRotation({ maxBytes }: LogRotation, sizeBytes: number, addedBytes: number): boolean {
  return sizeBytes > 0 && sizeBytes + addedBytes > maxBytes;
}

/**
 * Yields the renames of one rotation in order. The first one overwrites the oldest file. The caller skips files that do
 * not exist, so a rotation that failed halfway can be repeated.
 */
export function* rotationRenames({ path, maxFiles }: LogRotation): Generator<{ from: string; to: string }> {
  for (let number = maxFiles; number > 0; number--) {
    yield { from: number === 1 ? path : `${path}.${number - 1}`, to: `${path}.${number}` };
  }
}
