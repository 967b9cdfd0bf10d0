import type { BorrowedReader, Writer } from "@vivarium/core/jute";
import { ErrorCode, Perms } from "@vivarium/core/protocol";
import { type Caller, NONE, type ReadableTree, type Reads } from "../tree/index.ts";
import { readText, type Text } from "./request-text.ts";

const SEPARATOR = "|".charCodeAt(0);

interface FindOptions {
  readonly tree: ReadableTree;
  readonly reads: Reads;
}

/**
 * Executes a `FindChildrenRequest` (op 608) and returns an ErrorCode. It examines the same names as getChildren, so it has
 * the same permission and limit.
 */
export function findChildren(options: FindOptions, caller: Caller, reader: BorrowedReader, writer: Writer): number {
  const { nodes, readWork } = options.tree;
  const path = readText(reader, "path");
  const id = readText(reader, "id");
  const parent = nodes.find(path.bytes, path.start, path.end);
  const err = options.reads.checkAccess(parent, Perms.READ, caller, path);
  if (err !== ErrorCode.OK) return err;
  options.reads.checkListable(parent);
  const countAt = writer.claim(4);
  let count = 0;
  for (let child = nodes.firstChild(parent); child !== NONE; child = nodes.nextSibling(child)) {
    const [before, size] = [writer.length, nodes.nameLength(child)];
    readWork.addText(size);
    writer.int(size);
    const start = writer.claim(size);
    nodes.copyName(child, writer.bytes, start);
    if (hasId(writer.bytes, start, start + size, id)) count++;
    else writer.truncate(before);
  }
  writer.setInt(countAt, count);
  return ErrorCode.OK;
}

/** Whether the text between the first two separators of the name in `bytes[start, end)` is `id`. */
function hasId(bytes: Uint8Array, start: number, end: number, id: Text): boolean {
  let at = start;
  while (at < end && bytes[at] !== SEPARATOR) at++;
  let idAt = id.start;
  for (at++; at < end && bytes[at] !== SEPARATOR; at++) {
    if (idAt === id.end || bytes[at] !== id.bytes[idAt++]) return false;
  }
  return at < end && idAt === id.end;
}
