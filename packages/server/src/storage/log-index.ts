import { basename } from "node:path";
import { internalSizes } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";

/** Where a record starts. */
export interface LogPosition {
  readonly zxid: Zxid;
  /** The file name, without its directory. */
  readonly file: string;
  readonly offset: number;
}

/** The distance between two positions, in chunks that a reader reads. */
const SPACING_CHUNKS = 8;
const MAX_POSITIONS = 8192;

/**
 * A sparse in-memory index of the logs that a server has recovered from or written. The log of a large tree can hold
 * gigabytes, and reading it from its start for each learner could take longer than initLimit.
 */
export class LogIndex {
  /** In zxid order. */
  #positions: LogPosition[] = [];
  #path = "";
  #offset = 0;

  /** Offers the position of a record. Call it in the order of the log. */
  add(zxid: Zxid, path: string, offset: number): void {
    if (offset - (path === this.#path ? this.#offset : 0) < SPACING_CHUNKS * internalSizes.fileChunkBytes) return;
    this.#path = path;
    this.#offset = offset;
    if (this.#positions.push({ zxid, file: basename(path), offset }) > MAX_POSITIONS) this.#positions.shift();
  }

  /** The last known position of a record at or before `zxid`. */
  floor(zxid: Zxid): LogPosition | undefined {
    return this.#positions.findLast((position) => position.zxid <= zxid);
  }

  /** Forgets all positions. Call it when the files change other than by appending. */
  clear(): void {
    this.#positions = [];
    this.#path = "";
  }
}
