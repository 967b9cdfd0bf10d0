import { copyBytes } from "@vivarium/core/jute";
import type { NodeLinks } from "./node-links.ts";
import type { NodeId, NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";

/** Manages cells. A cell is the slab slot that holds a node's name followed by its data. */
export class NodeCells {
  readonly #memory: NodeMemory;
  readonly #links: NodeLinks;

  constructor(memory: NodeMemory, links: NodeLinks) {
    this.#memory = memory;
    this.#links = links;
  }

  /** Allocates a cell for name and data, and copies the name into it. Leaves the slab positioned at the new cell. */
  allocate(id: NodeId, bytes: Uint8Array, nameStart: number, nameLength: number, dataLength: number): void {
    const { slab, records } = this.#memory;
    const size = dataLength > 0 ? nameLength + dataLength : nameLength;
    const cell = slab.allocate(size);
    slab.locate(cell, size);
    copyBytes(bytes, nameStart, nameLength, slab.memory.bytes, slab.at);
    const record = records.chunk(id);
    const r = records.start(id);
    record[r + at.CELL] = cell;
    record[r + at.NAME_LENGTH] = nameLength;
    record[r + at.DATA_LENGTH] = dataLength;
  }

  /** Copies the data into the node's allocated cell. */
  fill(id: NodeId, data: Uint8Array): void {
    const { slab } = this.#memory;
    const to = this.#memory.locate(id) + slab.at;
    copyBytes(data, 0, data.length, slab.memory.bytes, to);
  }

  /** Replaces the data, in place if it needs the same slot size. */
  replaceData(id: NodeId, data: Uint8Array | null): void {
    const { records, slab } = this.#memory;
    const cell = records.int(id, at.CELL);
    const size = this.#memory.cellLength(id);
    const nameLength = records.int(id, at.NAME_LENGTH);
    const dataLength = data === null ? -1 : data.length;
    const newSize = nameLength + Math.max(0, dataLength);
    if (newSize !== size) this.#links.addToTotals(records.int(id, at.PARENT), 0, newSize - size);
    if (slab.fits(size, newSize)) {
      records.setInt(id, at.DATA_LENGTH, dataLength);
    } else {
      slab.locate(cell, size);
      this.allocate(id, slab.memory.bytes, slab.at, nameLength, dataLength);
      slab.free(cell, size);
    }
    if (data !== null) this.fill(id, data);
  }

  free(id: NodeId): void {
    const { records, slab } = this.#memory;
    slab.free(records.int(id, at.CELL), this.#memory.cellLength(id));
  }
}
