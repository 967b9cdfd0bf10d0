/**
 * A log file that is put aside when it has grown: `audit.log` becomes `audit.log.1`, that `audit.log.2`, and so on. Lines are
 * written behind the server's back, many at once; what a disk does not take in time is lost and said to be, never waited for.
 */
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
  /** So many lines are lost. */
  readonly onLoss: (lines: number, error: Error | null) => void;
}

/** What may wait for the disk, in letters: the lines of the largest multi, twice. */
const MAX_WAITING = 64 << 20;

export class RotatingFile {
  readonly #options: RotatingFileOptions;
  /** Null from when one is put aside until the next is open; a disk that refuses may make that long. */
  #file: DiskFile | null = null;
  #sizeBytes: number;
  #lines: string[] = [];
  #waiting = 0;
  #lost = 0;
  #writing: Promise<void> | null = null;

  private constructor(options: RotatingFileOptions, sizeBytes: number) {
    this.#options = options;
    this.#sizeBytes = sizeBytes;
  }

  /** Goes on behind what is there. Rejects with the `code` of the disk. */
  static async open(options: RotatingFileOptions): Promise<RotatingFile> {
    const found = await options.disk.stat(options.path);
    const file = new RotatingFile(options, found?.sizeBytes ?? 0);
    await file.#opened();
    return file;
  }

  /** A line with its end. */
  write(line: string): void {
    if (this.#waiting + line.length > MAX_WAITING) {
      this.#lost++;
      return;
    }
    this.#lines.push(line);
    this.#waiting += line.length;
    this.#writing ??= this.#writeAll();
  }

  async close(): Promise<void> {
    await this.#writing;
    await this.#file?.close();
  }

  async #writeAll(): Promise<void> {
    // What the rest of this turn adds leaves with it.
    await Promise.resolve();
    while (this.#lines.length > 0) {
      const lines = this.#lines;
      this.#lines = [];
      this.#waiting = 0;
      try {
        await this.#append(Buffer.from(lines.join("")));
      } catch (error) {
        this.#options.onLoss(lines.length, error as Error);
      }
      if (this.#lost > 0) this.#options.onLoss(this.#lost, null);
      this.#lost = 0;
    }
    this.#writing = null;
  }

  async #append(bytes: Uint8Array): Promise<void> {
    if (needsRotation(this.#options, this.#sizeBytes, bytes.length)) await this.#putAside();
    const file = await this.#opened();
    await file.write(bytes, this.#sizeBytes);
    this.#sizeBytes += bytes.length;
  }

  async #opened(): Promise<DiskFile> {
    const { disk, path } = this.#options;
    this.#file ??= await disk.open(path, this.#sizeBytes > 0 ? OpenMode.update : OpenMode.create);
    return this.#file;
  }

  /** Where the disk refuses halfway, the next line goes on from there: nothing is closed or moved twice. */
  async #putAside(): Promise<void> {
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
