import { unreachable } from "@vivarium/core/base";
import type { Writer } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, MultiHeader, OpCode } from "@vivarium/core/protocol";
import { writeData, writeStat } from "./reads/node-reply.ts";
import { NONE, type NodeStore } from "./store/node-store.ts";
import type { TxnResult } from "./store/znodes.ts";

/**
 * Appends the body of the response to an applied write, and returns the ErrorCode for its header. There is a body only
 * for OK. For SESSIONMOVED, the caller must close the connection instead of responding.
 *
 * Call it before the next transaction is applied, because outside a multi the Stat is read from the current node.
 *
 * @see FinalRequestProcessor
 */
export function writeResult(writer: Writer, nodes: NodeStore, requestType: number, result: TxnResult): number {
  if (requestType === OpCode.multi && result.results !== undefined) return writeMulti(writer, nodes, result.results);
  if (result.err !== ErrorCode.OK) return result.err;
  switch (requestType) {
    case OpCode.create:
    case ExtendedOp.createIfNotExists:
      writer.ustring(result.path ?? "");
      break;
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      writer.ustring(result.path ?? "");
      writeStatOf(writer, nodes, result);
      break;
    case OpCode.setData:
    case OpCode.setACL:
      writeStatOf(writer, nodes, result);
      break;
    case OpCode.reconfig:
      writeData(writer, nodes, result.node);
      writeStatOf(writer, nodes, result);
      break;
  }
  return ErrorCode.OK;
}

/** Writes the results of a multi. A failed multi has OK in its header, and reports an error code for each operation. */
function writeMulti(writer: Writer, nodes: NodeStore, results: readonly TxnResult[]): number {
  if (results.some((part) => part.err === ErrorCode.SESSIONMOVED)) return ErrorCode.SESSIONMOVED;
  for (const part of results) writePart(writer, nodes, part);
  MultiHeader.write(writer, { type: -1, done: true, err: -1 });
  return ErrorCode.OK;
}

function writePart(writer: Writer, nodes: NodeStore, part: TxnResult): void {
  const type = resultType(part.type);
  // A MultiHeader. Its generic codec is several times slower, and a multi can have very many parts.
  writer.int(type);
  writer.bool(false);
  writer.int(part.err);
  if (type === OpCode.error) writer.int(part.err);
  const hasPath = type === OpCode.create || type === OpCode.create2 || type === ExtendedOp.createIfNotExists;
  if (hasPath) writer.ustring(part.path ?? "");
  if (type !== OpCode.create2 && type !== OpCode.setData) return;
  writeStatOf(writer, nodes, part);
}

function writeStatOf(writer: Writer, nodes: NodeStore, { node, stat }: TxnResult): void {
  if (node === NONE) unreachable("a reply shows a node that the transaction created or changed");
  if (stat !== undefined) writer.raw(stat);
  else writeStat(writer, nodes, node);
}

/** Creates of containers and TTL nodes have the same response as create2. */
function resultType(type: number): number {
  return type === OpCode.createContainer || type === OpCode.createTTL ? OpCode.create2 : type;
}
