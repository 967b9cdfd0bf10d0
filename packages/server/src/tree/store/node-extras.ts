import { nodeKind, type OwnerRules } from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "../acl/acl-table.ts";
import type { NodeDigests } from "../digest/node-digests.ts";
import type { NodeId, NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";
import { Kind } from "./node-record.ts";

/**
 * Pairs a field of a node's optional second record (its "extra") with the field of the main record that provides its
 * initial value.
 */
const INITIAL_FIELDS = [
  [at.MZXID, at.CZXID],
  [at.MTIME, at.CTIME],
  [at.PZXID, at.CZXID],
] as const;

/**
 * A node with more data than this always has an extra record that caches its checksum, because a single multi can need
 * that checksum 50,000 times.
 */
export const LARGE_DATA_BYTES = 4096;

/**
 * Allocates a node's optional second record, its "extra". A node gets one when it first differs from a newly created
 * persistent node with the open ACL.
 */
export class NodeExtras {
  readonly #memory: NodeMemory;
  readonly #digests: NodeDigests;
  /** The rules for interpreting ephemeralOwner. */
  readonly #rules: OwnerRules;

  constructor(memory: NodeMemory, digests: NodeDigests, rules: OwnerRules) {
    this.#memory = memory;
    this.#digests = digests;
    this.#rules = rules;
  }

  /** Returns the index of the node's extra, allocating it if necessary. Pass `prefixCrc` if it is already known. */
  ensure(id: NodeId, prefixCrc: number | undefined = undefined): number {
    const { extras, records } = this.#memory;
    const before = records.int(id, at.EXTRA);
    if (before !== at.NO_EXTRA) return before;
    const crc = prefixCrc ?? this.#digests.prefixCrc(id);
    const extra = extras.allocate();
    const fields = extras.chunk(extra);
    const f = extras.start(extra);
    fields.fill(0, f, f + at.EXTRA_INTS);
    fields[f + at.ACL_ID] = OPEN_ACL_ID;
    fields[f + at.PREFIX_CRC] = crc;
    const record = records.chunk(id);
    const r = records.start(id);
    for (const [of, from] of INITIAL_FIELDS) {
      fields[f + of] = record[r + from] as number;
      fields[f + of + 1] = record[r + from + 1] as number;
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
