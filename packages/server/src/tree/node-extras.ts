/** The second record of a node, its extra: made when the node first differs from one that was just created by anybody. */
import { nodeKind, type OwnerRules } from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "./acl-table.ts";
import type { NodeDigests } from "./node-digests.ts";
import type { NodeId, NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";
import { Kind } from "./node-record.ts";

/** What an extra begins with, and the field of the record that says it of a node without one. */
const AS_BORN = [
  [at.MZXID, at.CZXID],
  [at.MTIME, at.CTIME],
  [at.PZXID, at.CZXID],
] as const;

/** A node with more data has an extra from its birth, which keeps its checksum: a multi can ask for that 50,000 times. */
export const LARGE_DATA_BYTES = 4096;

export class NodeExtras {
  readonly #memory: NodeMemory;
  readonly #digests: NodeDigests;
  /** How owners are to be read. */
  readonly #rules: OwnerRules;

  constructor(memory: NodeMemory, digests: NodeDigests, rules: OwnerRules) {
    this.#memory = memory;
    this.#digests = digests;
    this.#rules = rules;
  }

  /** The number of the node's extra, which it has from now on. `prefixCrc` if that is known already. */
  ensure(id: NodeId, prefixCrc: number | undefined = undefined): number {
    const { extras, records } = this.#memory;
    const before = records.int(id, at.EXTRA);
    if (before !== at.NO_EXTRA) return before;
    const crc = prefixCrc ?? this.#digests.prefixCrc(id);
    const extra = extras.allocate();
    const facts = extras.chunk(extra);
    const f = extras.start(extra);
    facts.fill(0, f, f + at.EXTRA_INTS);
    facts[f + at.ACL_ID] = OPEN_ACL_ID;
    facts[f + at.PREFIX_CRC] = crc;
    const record = records.chunk(id);
    const r = records.start(id);
    for (const [of, from] of AS_BORN) {
      facts[f + of] = record[r + from] as number;
      facts[f + of + 1] = record[r + from + 1] as number;
    }
    record[r + at.EXTRA] = extra;
    return extra;
  }

  setOwner(extra: number, owner: bigint): void {
    const { extras } = this.#memory;
    const kind = owner === 0n ? Kind.normal : Kind[nodeKind(owner, this.#rules)];
    extras.setInt(extra, at.FLAGS, (extras.int(extra, at.FLAGS) & ~at.KIND_MASK) | kind);
    extras.setInt(extra, at.OWNER, owner === 0n ? 0 : Number(BigInt.asIntN(32, owner >> 32n)));
    extras.setInt(extra, at.OWNER + 1, owner === 0n ? 0 : Number(BigInt.asIntN(32, owner)));
  }
}
