/** Writes a node's Stat, data and children directly from the node store into a reply, without intermediate objects. */

import type { Writer } from "@vivarium/core/jute";
import { STAT_BYTES } from "@vivarium/core/protocol";
import { NONE, type NodeId, type NodeStore } from "../store/node-store.ts";
import type { WorkMeter } from "../work-meter.ts";

export function writeStat(writer: Writer, nodes: NodeStore, node: NodeId): void {
  const at = writer.claim(STAT_BYTES);
  nodes.copyStat(node, writer.view, at);
}

/** The data as a jute buffer. */
export function writeData(writer: Writer, nodes: NodeStore, node: NodeId): void {
  const size = nodes.dataLength(node);
  if (size === -1) {
    writer.int(-1);
    return;
  }
  writer.int(size);
  const at = writer.claim(size);
  nodes.copyData(node, writer.bytes, writer.view, at);
}

/** The names of the children as a jute vector, in the order of their creation. */
export function writeChildren(
  writer: Writer,
  { nodes, readWork }: { nodes: NodeStore; readWork: WorkMeter },
  node: NodeId,
): void {
  writer.int(nodes.numChildren(node));
  for (let child = nodes.firstChild(node); child !== NONE; child = nodes.nextSibling(child)) {
    readWork.add();
    const size = nodes.nameLength(child);
    writer.int(size);
    const at = writer.claim(size);
    nodes.copyName(child, writer.bytes, at);
  }
}
