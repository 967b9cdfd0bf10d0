import type { SnapshotSink, Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { isBadContent, readSnapshot, type SnapshotFile } from "../../storage/index.ts";

const DISCARD: SnapshotSink = { session() {}, acl() {}, node() {}, digest() {} };

/** Finds an intact snapshot that covers a gap in the log. Each snapshot is read at most once. */
export class SnapshotCover {
  /** Newest first. */
  readonly files: readonly SnapshotFile[];
  readonly #disk: Disk;
  readonly #isIntact = new Map<SnapshotFile, boolean>();

  constructor(disk: Disk, files: readonly SnapshotFile[]) {
    this.#disk = disk;
    this.files = files;
  }

  /** @returns the newest intact snapshot at or after `zxid`, or null. @throws on an I/O error */
  async of(zxid: Zxid): Promise<SnapshotFile | null> {
    for (const file of this.files.filter((candidate) => candidate.zxid >= zxid)) {
      if (!this.#isIntact.has(file)) this.#isIntact.set(file, await this.#read(file));
      if (this.#isIntact.get(file) === true) return file;
    }
    return null;
  }

  async #read(file: SnapshotFile): Promise<boolean> {
    try {
      await readSnapshot(this.#disk, file, DISCARD);
      return true;
    } catch (error) {
      if (isBadContent(error)) return false;
      throw error;
    }
  }
}
