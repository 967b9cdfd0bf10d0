import { utf8Read } from "@vivarium/core/jute";
import type { PlainCreate } from "@vivarium/core/protocol";
import type { QuotaStats } from "../quota-stats.ts";
import type { NodeChanges } from "../store/node-changes.ts";
import { LARGE_DATA_BYTES } from "../store/node-extras.ts";
import { NONE, ROOT } from "../store/node-memory.ts";
import type { NodeParts } from "../store/node-parts.ts";
import * as at from "../store/node-record.ts";
import { extendHash } from "../store/path-index.ts";
import { SiblingBatch } from "./sibling-batch.ts";

const SLASH = 0x2f;
const FIRST_NON_ASCII = 0x80;

/**
 * Replays the most common create directly from the bytes of its log entry, in the way that a snapshot is loaded. It
 * declines every create that needs more than storing a new node, and `Znodes.create` then applies it.
 *
 * Invariant: after {@link flush}, the tree is the same as if `Znodes.create` had applied every create.
 */
export class CreateReplayer {
  readonly #parts: NodeParts;
  readonly #changes: NodeChanges;
  readonly #quotas: QuotaStats;
  readonly #batch: SiblingBatch;
  /** The tree's count of removed nodes when the batch's parent was found. The parent's ID is valid while it is unchanged. */
  #removals = 0;

  constructor(parts: NodeParts, changes: NodeChanges, quotas: QuotaStats) {
    this.#parts = parts;
    this.#changes = changes;
    this.#quotas = quotas;
    this.#batch = new SiblingBatch(parts, (first) => parts.childIndex.added(first));
  }

  /** Announces that a later transaction looks up the path `bytes[start, end)`. Returns false if that does not help. */
  prefetch(bytes: Uint8Array, start: number, end: number): boolean {
    const { index } = this.#parts;
    if (index.fitsInCache) return false;
    index.prefetch(index.stateOf(bytes, start, end));
    return true;
  }

  /** Applies a create and returns true, or changes no znode and returns false. */
  tryApply(create: PlainCreate): boolean {
    const { bytes, view, pathAt, pathEnd } = create;
    const { index, memory, digests } = this.#parts;
    const batch = this.#batch;
    const nameStart = asciiNameStart(bytes, pathAt, pathEnd);
    if (nameStart === -1 || create.dataLength > LARGE_DATA_BYTES) return false;
    const isSameParent = this.#removals === memory.removals && batch.parent.isAt(view, pathAt, nameStart - 1);
    if (!isSameParent && !this.#changeParent(create, nameStart - 1)) return false;
    if (!this.#quotas.isEmpty && this.#quotas.prefixOf(utf8Read(bytes, pathAt, pathEnd)) !== undefined) return false;
    const hashState = extendHash(batch.parent.hashState, bytes, nameStart - 1, pathEnd);
    // A fuzzy snapshot may already include the node.
    if (index.find(bytes, pathAt, pathEnd, hashState) !== NONE) return false;
    const id = batch.add(create, nameStart);
    index.insert(hashState, id);
    const record = memory.records.chunk(id);
    const r = memory.records.start(id);
    at.copyLong(view, create.zxidAt, record, r + at.CZXID);
    at.copyLong(view, create.timeAt, record, r + at.CTIME);
    digests.addNew(record, r, batch.prefixCrc(create, nameStart));
    this.#changes.childCreated(batch.parent.id, create.parentCVersion, create.zxid);
    return true;
  }

  /** Completes the latest creates. Call it before the tree is used in any other way. */
  flush(): void {
    this.#batch.flush();
  }

  /**
   * Starts a batch for the parent of a create. The parent's path ends at `end`. Returns false if the parent is missing, or
   * if it is /zookeeper or below, where nodes define quotas, roles and tenants.
   */
  #changeParent({ bytes, view, pathAt }: PlainCreate, end: number): boolean {
    const { index, nodes, digests, memory } = this.#parts;
    for (let i = pathAt; i < end; i++) if ((bytes[i] as number) >= FIRST_NON_ASCII) return false;
    const hashState = index.stateOf(bytes, pathAt, end);
    const parent = nodes.find(bytes, pathAt, end, hashState);
    if (parent === NONE || (parent === ROOT && end > pathAt) || digests.hasUndigested(parent)) return false;
    this.#batch.setParent(parent, hashState, view, pathAt, end);
    this.#removals = memory.removals;
    return true;
  }
}

/**
 * Returns where the last segment of a path starts, or -1 if that segment is missing or not ASCII. Other paths must be
 * decoded, which replaces invalid UTF-8.
 */
function asciiNameStart(bytes: Uint8Array, pathAt: number, pathEnd: number): number {
  for (let i = pathEnd - 1; i >= pathAt; i--) {
    const byte = bytes[i] as number;
    if (byte === SLASH) return i + 1 < pathEnd ? i + 1 : -1;
    if (byte >= FIRST_NON_ASCII) return -1;
  }
  return -1;
}
