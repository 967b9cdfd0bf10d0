import { readSync, writeSync } from "node:fs";
import type { SeededRandom } from "@vivarium/core/runtime";

const SECTOR_BYTES = 512;
const ZERO_SECTOR = Buffer.alloc(SECTOR_BYTES);
/** The share of unflushed sectors that a cut keeps. Each cut draws one of these. */
const KEPT_PERCENTAGES = [0, 20, 50, 80, 98, 100];

/** The two sectors of the ext4 superblock. They have one checksum, so ext4 cannot be mounted if only one is written. */
const SUPERBLOCK_OFFSETS = [1024, 1536];

/** What a power cut did with the unflushed sectors. */
export interface SectorCounts {
  readonly kept: number;
  readonly dropped: number;
}

/** A disk's volatile write cache, in front of an image file. Offsets and sizes are multiples of the sector size. */
export class WriteCache {
  readonly #image: number;
  /** The unflushed sectors, by offset. */
  readonly #sectors = new Map<number, Buffer>();
  #hasPower = true;

  /** @param image The file descriptor of the image. */
  constructor(image: number) {
    this.#image = image;
  }

  /** The size of the unflushed sectors that hold only zeros. */
  get zeroBytes(): number {
    return [...this.#sectors.values()].filter((sector) => sector.equals(ZERO_SECTOR)).length * SECTOR_BYTES;
  }

  read(offset: number, sizeBytes: number): Buffer {
    const data = Buffer.alloc(sizeBytes);
    readSync(this.#image, data, 0, sizeBytes, offset);
    for (let at = 0; at < sizeBytes; at += SECTOR_BYTES) this.#sectors.get(offset + at)?.copy(data, at);
    return data;
  }

  write(offset: number, data: Buffer): void {
    const copy = Buffer.from(data);
    for (let at = 0; at < copy.length; at += SECTOR_BYTES) {
      this.#sectors.set(offset + at, copy.subarray(at, at + SECTOR_BYTES));
    }
  }

  flush(): void {
    if (!this.#hasPower) return;
    this.#store(this.#sectors);
    this.#sectors.clear();
  }

  /** Stores random unflushed sectors. The image never changes again, but the kernel can still write and unmount. */
  cut(random: SeededRandom): SectorCounts {
    this.#hasPower = false;
    const percentage = KEPT_PERCENTAGES[random.int(KEPT_PERCENTAGES.length)] ?? 0;
    const isKept = () => random.int(100) < percentage;
    const keepsSuperblock = isKept();
    const kept = [...this.#sectors].filter(([at]) => (SUPERBLOCK_OFFSETS.includes(at) ? keepsSuperblock : isKept()));
    this.#store(kept);
    return { kept: kept.length, dropped: this.#sectors.size - kept.length };
  }

  #store(sectors: Iterable<[number, Buffer]>): void {
    for (const [offset, sector] of sectors) writeSync(this.#image, sector, 0, SECTOR_BYTES, offset);
  }
}
