import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { MultiHeader, OpCode } from "@vivarium/core/protocol";
import { bytesOfAcl, bytesOfIds } from "./auth/auth-registry.ts";
import type { DataTree } from "./data-tree.ts";
import { NONE } from "./node-store.ts";
import type { Caller } from "./reads.ts";

const CHILD_WEIGHT = 64;
/** The weight of a byte that must be decoded or encoded rather than copied. */
export const PARSED_BYTE_WEIGHT = 8;

export interface ReadToWeigh {
  readonly type: number;
  readonly caller: Caller;
  /** The reader of the request, positioned at its record. Its position is restored afterwards. */
  readonly reader: Reader;
  /** How much each requested node may grow before the read is executed. */
  readonly growthBytes: number;
}

/**
 * Estimates the cost of a read without executing it. The unit is one byte of data copied into a response. Work per
 * child name, ACL entry or path is converted into a roughly equivalent number of bytes.
 */
export function readWeight(tree: DataTree, read: ReadToWeigh): number {
  const { reader } = read;
  const at = reader.offset;
  let weight = reader.remaining * PARSED_BYTE_WEIGHT;
  try {
    if (read.type !== OpCode.multiRead) return weight + weightOfResponse(tree, read.type, read);
    for (let part = MultiHeader.read(reader); !part.done; part = MultiHeader.read(reader)) {
      if (part.type !== OpCode.getData && part.type !== OpCode.getChildren) break;
      weight += weightOfResponse(tree, part.type, read);
      reader.bool();
    }
    return weight;
  } catch (error) {
    // Executing the read stops at the same point and reports the error.
    if (error instanceof ProtocolError) return weight;
    throw error;
  } finally {
    reader.offset = at;
  }
}

function weightOfResponse(tree: DataTree, type: number, { caller, reader, growthBytes }: ReadToWeigh): number {
  switch (type) {
    case OpCode.getData:
    case OpCode.getChildren:
    case OpCode.getChildren2:
    case OpCode.getACL:
      return growthBytes + weightOfNode(tree, type, reader);
    case OpCode.getEphemerals:
      return (growthBytes + tree.owned.ephemeralPathBytes(caller.sessionId)) * PARSED_BYTE_WEIGHT;
    case OpCode.whoAmI:
      return bytesOfIds(caller.authInfo) * PARSED_BYTE_WEIGHT;
    default:
      return 0;
  }
}

function weightOfNode({ nodes, acls }: DataTree, type: number, reader: Reader): number {
  const pathAt = reader.skip(Math.max(0, reader.size()));
  const node = nodes.find(reader.bytes, pathAt, reader.offset);
  if (node === NONE) return 0;
  if (type === OpCode.getData) return nodes.dataLength(node);
  if (type === OpCode.getACL) return bytesOfAcl(acls.get(nodes.aclId(node))) * PARSED_BYTE_WEIGHT;
  return nodes.numChildren(node) * CHILD_WEIGHT + nodes.childNameBytes(node);
}
