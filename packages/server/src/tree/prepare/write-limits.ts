import { type ACL, QUOTA_PATH } from "@vivarium/core/protocol";
import type { DataTree } from "../data-tree.ts";
import { writtenPathBytes } from "../store/owned-nodes.ts";
import type { ChangeRecords } from "./change-records.ts";
import type { WriteOp } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";

/**
 * Checks a write against the per-session ephemeral limit and memory limits. A write that exceeds any of them
 * fails with QUOTAEXCEEDED.
 */
export class WriteLimits {
  readonly #tree: DataTree;
  readonly #records: ChangeRecords;
  readonly #rules: WriteRules;

  constructor({ tree, records, rules }: { tree: DataTree; records: ChangeRecords; rules: WriteRules }) {
    this.#tree = tree;
    this.#records = records;
    this.#rules = rules;
  }

  /**
   * Whether a create or setACL must be rejected because of the heap limit. Reusing an ACL that is already stored needs
   * no heap.
   */
  isOutOfHeap({ path }: WriteOp, acl: readonly ACL[]): boolean {
    const limit = this.#rules.heapBytes;
    if (limit === undefined || this.#tree.heapBytes <= limit) return false;
    if (!path.startsWith(QUOTA_PATH) && this.#tree.acls.has(acl)) return false;
    this.#rules.onOutOfHeap?.();
    return true;
  }

  isOutOfMemory(bytes: number): boolean {
    return bytes > 0 && this.#rules.isOutOfMemory?.(bytes) === true;
  }

  hasTooManyEphemerals(sessionId: bigint, op: WriteOp, path: string): boolean {
    const limit = this.#rules.ephemeralPathBytes;
    if (limit === undefined) return false;
    const pathLength = op.pathEnd - op.pathAt + path.length - op.path.length;
    const isTooMuch = this.#records.ephemeralPathBytes(sessionId) + writtenPathBytes(pathLength) > limit;
    if (isTooMuch) this.#rules.onTooManyEphemerals?.(sessionId);
    return isTooMuch;
  }
}
