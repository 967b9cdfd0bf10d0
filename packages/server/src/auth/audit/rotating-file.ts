import {
  type Disk,
  type DiskFile,
  type LogRotation,
  needsRotation,
  OpenMode,
  rotationRenames,
} from "@vivarium/core/runtime";

export interface RotatingFileOptions extends LogRotation {
  readonly disk: Disk;
  /** Called with the number of lines that were dropped. */
  readonly onLoss: (lines: number, error: Error | null) => void;
}

/** The maximum number of buffered characters: twice the audit lines of the largest multi. */
const MAX_BUFFERED_CHARS = 64 << 20;

/**
 * A log file that is rotated by size: `audit.log` becomes `audit.log.1`, which becomes `audit.log.2`, and so on. Lines are
 * written in batches in the background. If the disk cannot keep up, lines are dropped and reported; the server never waits.
 */
export class RotatingFile {
  readonly #options: RotatingFileOptions;
  /** Null between a rotation and the next successful open. */
  #file: DiskFile | null = null;
  #sizeBytes: number;
  #lines: string[] = [];
  #bufferedChars = 0;
  #droppedLines = 0;
  #writing: Promise<void> | null = null;

  private constructor(options: RotatingFileOptions, sizeBytes: number) {
    this.#options = options;
    this.#sizeBytes = sizeBytes;
  }

  /** Opens the file for appending. Rejects with the disk's error. */
  static async open(options: RotatingFileOptions): Promise<RotatingFile> {
    const fileInfo = await options.disk.stat(options.path);
    const file = new RotatingFile(options, fileInfo?.sizeBytes ?? 0);
    await file.#ensureOpen();
    return file;
  }

  /** Queues a line for writing. `line` must include its newline. */
  write(line: string): void {
    if (this.#bufferedChars + line.length > MAX_BUFFERED_CHARS) {
      this.#droppedLines++;
      return;
    }
    this.#lines.push(line);
    this.#bufferedChars += line.length;
    this.#writing ??= this.#writeAll();
  }

  async close(): Promise<void> {
    await this.#writing;
    await this.#file?.close();
  }

  async #writeAll(): Promise<void> {
    // Yield first, so that lines added in the same tick join this batch.
    await Promise.resolve();
    while (this.#lines.length > 0) {
      const lines = this.#lines;
      this.#lines = [];
      this.#bufferedChars = 0;
      try {
        await this.#append(Buffer.from(lines.join("")));
      } catch (error) {
        this.#options.onLoss(lines.length, error as Error);
      }
      if (this.#droppedLines > 0) this.#options.onLoss(this.#droppedLines, null);
      this.#droppedLines = 0;
    }
    this.#writing = null;
  }

  async #append(bytes: Uint8Array): Promise<void> {
    if (needsRotation(this.#options, this.#sizeBytes, bytes.length)) await this.#rotate();
    const file = await this.#ensureOpen();
    await file.write(bytes, this.#sizeBytes);
    this.#sizeBytes += bytes.length;
  }

  async #ensureOpen(): Promise<DiskFile> {
    const { disk, path } = this.#options;
    this.#file ??= await disk.open(path, this.#sizeBytes > 0 ? OpenMode.update : OpenMode.create);
    return this.#file;
  }

  /**
   * Closes the file and renames it and its predecessors. If this fails halfway, the next write resumes the rotation.
   */
  async #rotate(): Promise<void> {
    const { disk } = this.#options;
    const file = this.#file;
    this.#file = null;
    await file?.close();
    for (const { from, to } of rotationRenames(this.#options)) {
      if ((await disk.stat(from)) !== null) await disk.rename(from, to);
    }
    this.#sizeBytes = 0;
  }
}
