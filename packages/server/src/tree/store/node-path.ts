/** Reconstructs a node's name and path from the stored names of the node and its ancestors. */
import { type BorrowedBytes, copyBytes, utf8Read } from "@vivarium/core/jute";
import { type NodeId, type NodeMemory, ROOT } from "./node-memory.ts";
import * as at from "./node-record.ts";

const SLASH = 0x2f;

export function nameOf(memory: NodeMemory, id: NodeId): string {
  const { slab } = memory;
  const length = memory.locate(id);
  return utf8Read(slab.memory.bytes, slab.at, slab.at + length);
}

export function copyName(memory: NodeMemory, id: NodeId, target: Uint8Array, offset: number): void {
  const { slab } = memory;
  const length = memory.locate(id);
  copyBytes(slab.memory.bytes, slab.at, length, target, offset);
}

/** Length in bytes of the node's path; the root's is 0. */
export function pathLength({ records }: NodeMemory, id: NodeId): number {
  let length = 0;
  for (let node = id; node !== ROOT; node = records.int(node, at.PARENT))
    length += 1 + records.int(node, at.NAME_LENGTH);
  return length;
}

/** Copies the node's path ({@link pathLength} bytes) into `target`. */
export function copyPath(memory: NodeMemory, id: NodeId, target: Uint8Array, offset: number): void {
  const { records } = memory;
  let end = offset + pathLength(memory, id);
  for (let node = id; node !== ROOT; node = records.int(node, at.PARENT)) {
    end -= records.int(node, at.NAME_LENGTH);
    copyName(memory, node, target, end);
    target[--end] = SLASH;
  }
}

/** Whether the node's path is `bytes[start, end)`. */
export function isAt(memory: NodeMemory, id: NodeId, bytes: BorrowedBytes, start: number, end: number): boolean {
  const { records, slab } = memory;
  let to = end;
  for (let node = id; node !== ROOT; node = records.int(node, at.PARENT)) {
    const length = memory.locate(node);
    to -= length;
    if (to <= start || bytes[to - 1] !== SLASH) return false;
    const name = slab.memory.bytes;
    const nameAt = slab.at;
    for (let i = 0; i < length; i++) if (name[nameAt + i] !== bytes[to + i]) return false;
    to--;
  }
  return to === start;
}

/** Whether two nodes have the same path. */
export function hasSamePath(memory: NodeMemory, id: NodeId, other: NodeId): boolean {
  const { records } = memory;
  return records.int(id, at.PARENT) === records.int(other, at.PARENT) && nameOf(memory, id) === nameOf(memory, other);
}
