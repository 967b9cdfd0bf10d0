import { NodeChanges } from "../store/node-changes.ts";
import { type NodeOptions, NodeParts } from "../store/node-parts.ts";
import type { NodeId, NodeStore } from "../store/node-store.ts";

const encoder = new TextEncoder();

/** A test fixture for node storage without a DataTree. */
export class NodeFixture {
  readonly parts: NodeParts;
  readonly nodes: NodeStore;
  readonly changes: NodeChanges;

  constructor(options: Partial<NodeOptions> = {}) {
    this.parts = new NodeParts({ rules: { extendedTypes: true, emulate353Ttl: false }, digest: true, ...options });
    this.nodes = this.parts.nodes;
    this.changes = new NodeChanges(this.parts);
  }

  add(path: string, data: string | null = "", { zxid = 1, owner = 0n, aclId = -1 } = {}): NodeId {
    const bytes = encoder.encode(path);
    const nameStart = bytes.lastIndexOf(0x2f) + 1;
    const content = data === null ? null : encoder.encode(data);
    const parent = this.nodes.find(bytes, 0, nameStart - 1);
    const hashState = this.parts.index.stateOf(bytes, 0, bytes.length);
    const id = this.changes.insert(parent, bytes, nameStart, bytes.length, content, hashState);
    const crc = this.parts.digests.computePrefixCrc(id);
    this.changes.initStat(id, aclId, owner, { zxid, time: 1000 }, crc);
    return id;
  }

  remove(id: NodeId): void {
    const path = encoder.encode(this.nodes.path(id));
    this.changes.remove(id, path, path.length);
  }
}
